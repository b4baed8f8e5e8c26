apiVersion: v2
name: apus
description: A clustered, multi-tenant MQTT broker
type: application
version: 0.4.0-dev
appVersion: 0.4.0-dev
keywords: [mqtt, broker]
