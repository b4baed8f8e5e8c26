apiVersion: v2
name: apus
description: A clustered, multi-tenant MQTT broker
type: application
version: 0.10.0
appVersion: 0.10.0
keywords: [mqtt, broker]
