# SPDX-License-Identifier: Apache-2.0
apiVersion: v2
name: firn
description: A cluster of Firn, an ordered key-value store
version: 0.6.0
appVersion: 0.6.0
