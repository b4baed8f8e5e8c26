apiVersion: v2
name: apus
description: A clustered, multi-tenant MQTT broker
type: application
version: 0.9.1
appVersion: 0.9.1
keywords: [mqtt, broker]
