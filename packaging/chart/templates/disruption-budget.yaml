{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ quote .Release.Name }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "firn.labels" . }}
