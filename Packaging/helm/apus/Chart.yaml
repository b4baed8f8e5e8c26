apiVersion: v2
name: apus
description: A clustered, multi-tenant MQTT broker
type: application
version: 0.12.0
appVersion: 0.12.0
keywords: [mqtt, broker]
