apiVersion: v2
name: chaosboard
description: A dashboard for chaos tests, with its agents and their rights
type: application
version: 0.3.0
appVersion: "0.3.0"
