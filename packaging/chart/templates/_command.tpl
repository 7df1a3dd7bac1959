{{/*
SPDX-License-Identifier: Apache-2.0
What a server's container runs.
*/}}

{{- define "firn.fixedFlags" -}}
# The volume's root belongs to root, and may contain lost+found.
- --data=/var/lib/firn/data
- --bootstrap=majority
# [::] stands for all IPv4 and IPv6 addresses, whichever the pod has.
- --listen=[::]:7101
- --advertise=$(POD).$(DOMAIN):7101
- --etcd-listen=[::]:2379
- --etcd-advertise=$(POD).$(DOMAIN):2379
- --peer-listen=[::]:7201
- --peer-advertise=$(POD).$(DOMAIN):7201
- --http-listen=[::]:7301
- --insecure=false
- --tls-certificate=/etc/firn/tls/tls.crt
- --tls-key=/etc/firn/tls/tls.key
- --tls-client-ca=/etc/firn/tls/ca.crt
- --peer-tls-certificate=/etc/firn/tls/tls.crt
- --peer-tls-key=/etc/firn/tls/tls.key
- --peer-tls-ca=/etc/firn/tls/ca.crt
{{- end }}

{{- define "firn.serve" -}}
{{- if .Values.bootstrap -}}
command: [firn, serve]
args:
  - --join={{ include "firn.endpoints" . }}
{{- else -}}
{{- /* The list has at least three pods, because a node with an empty list creates a cluster. */ -}}
# A node that is not in its own join list joins a cluster, but never creates one.
command:
  - sh
  - -c
  - |
    others=
    for pod in {{- range until (int (max 3 .Values.replicas)) }} {{ $.Release.Name }}-{{ . }}{{ end }}; do
      [ "$pod" = "$POD" ] || others=${others:+$others,}$pod.$DOMAIN:7101
    done
    exec firn serve --join="$others" "$@"
  - firn
args:
{{- end }}
  {{- include "firn.fixedFlags" . | nindent 2 }}
  {{- with .Values.archive.url }}
  - {{ print "--archive=" . | quote }}
  {{- end }}
  {{- if .Values.monitoring.etcd }}
  - --etcd-metrics-listen=http://[::]:2381
  {{- end }}
  {{- range $name, $value := .Values.settings }}
  {{- /* Helm would print a large number with an exponent. */}}
  - {{ printf "--%s=%s" $name (ternary $value (toJson $value) (kindIs "string" $value)) | quote }}
  {{- end }}
{{- end }}

{{/* The setting drain, rounded up. Helm's own functions accept only some of Firn's durations. */}}
{{- define "firn.drainSeconds" -}}
{{- $drain := dig "drain" "10s" .Values.settings | toString }}
{{- $units := dict "w|weeks?" 604800 "d|days?" 86400 "h|hrs?|hours?" 3600 "m|mins?|minutes?" 60 "s|secs?|seconds?" 1 "ms" 1e-3 "us|µs" 1e-6 "ns" 1e-9 }}
{{- $number := `(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?` }}
{{- if not (regexMatch (printf "^(%s *(%s) *)+$" $number (keys $units | join "|")) $drain) }}
  {{- fail (printf "settings.drain is %q, which is not a duration: write one such as 30s or 1m30s" $drain) }}
{{- end }}
{{- $seconds := 0 }}
{{- range $term := regexFindAll (print $number " *[a-zµ]+") $drain -1 }}
  {{- range $names, $factor := $units }}
    {{- if regexMatch (printf "^%s *(%s)$" $number $names) $term }}
      {{- $seconds = regexFind $number $term | mulf $factor | addf $seconds }}
    {{- end }}
  {{- end }}
{{- end }}
{{- ceil $seconds | int64 }}
{{- end }}

{{- define "firn.idle" -}}
# The first process of a container ignores SIGTERM unless it has a handler.
command: [sh, -c, "trap 'exit 0' TERM; echo 'maintenance: no server runs'; tail -f /dev/null & wait"]
{{- end }}
