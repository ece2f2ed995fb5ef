apiVersion: v2
name: gopush
description: A cluster of gopush nodes that share PostgreSQL or Redis
type: application
version: 0.15.0
appVersion: 0.15.0
kubeVersion: ">=1.27.0-0"
