{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- if .Values.tls.certManager }}
{{- $name := .Release.Name }}
{{- $issuer := .Values.tls.issuerRef | default (dict "name" (print $name "-ca")) }}
{{- if not .Values.tls.issuerRef }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ print $name "-self-signed" | quote }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ print $name "-ca" | quote }}
spec:
  secretName: {{ print $name "-ca" | quote }}
  issuerRef: {name: {{ print $name "-self-signed" | quote }}}
  isCA: true
  commonName: {{ print $name "-ca" | quote }}
  duration: 87600h
  # With a new key, the renewed CA would reject the certificates that are in use.
  privateKey: {algorithm: ECDSA, rotationPolicy: Never}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ print $name "-ca" | quote }}
spec:
  ca: {secretName: {{ print $name "-ca" | quote }}}
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ print $name "-tls" | quote }}
spec:
  secretName: {{ print $name "-tls" | quote }}
  issuerRef: {{ toJson $issuer }}
  commonName: firn-node
  dnsNames: ["*.{{ include "firn.domain" . }}"]
  # For kubectl port-forward.
  ipAddresses: [127.0.0.1]
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ print $name "-root" | quote }}
spec:
  secretName: {{ print $name "-root" | quote }}
  issuerRef: {{ toJson $issuer }}
  commonName: root
  usages: [digital signature, client auth]
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
{{- end }}
