{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ quote .Release.Name }}
  labels: {{ include "firn.labels" . }}
spec:
  clusterIP: None
  ipFamilyPolicy: PreferDualStack
  # Nodes must resolve each other to elect a leader, and are not ready until they have one.
  publishNotReadyAddresses: true
  selector: {{ include "firn.labels" . }}
  ports:
    - {name: client, port: 7101}
    - {name: etcd, port: 2379}
    - {name: peer, port: 7201}
    - {name: http, port: 7301}
