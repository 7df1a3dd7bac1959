{{- /*
SPDX-License-Identifier: Apache-2.0
Rejects an upgrade whose first restart would cost the cluster its quorum.

A StatefulSet whose pods start in parallel replaces its last pod even if another pod is down, and
ignores the disruption budget. The policy OrderedReady would wait, but it could never start all
pods, because the first one is not ready alone.

An upgrade passes if the last pod is not ready, or if there is no quorum to lose, because it may be
the repair. Without a connection to Kubernetes, as in `helm template`, lookup finds nothing.
*/}}
{{- if not (or .Values.maintenance .Values.allowQuorumLoss) }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
  {{- /* A pod that this upgrade removes is no longer a member, and one that it adds is not yet. */}}
  {{- $members := min .spec.replicas $.Values.replicas | int }}
  {{- $down := list }}
  {{- $last := "" }}
  {{- range until $members }}
    {{- $last = printf "%s-%d" $.Release.Name . }}
    {{- $pod := lookup "v1" "Pod" $.Release.Namespace $last }}
    {{- $ready := false }}
    {{- range dig "status" "conditions" list $pod }}
      {{- $ready = or $ready (and (eq .type "Ready") (eq .status "True")) }}
    {{- end }}
    {{- if or (not $ready) (dig "metadata" "deletionTimestamp" "" $pod) }}
      {{- $down = append $down $last }}
    {{- end }}
  {{- end }}
  {{- if and $down (not (has $last $down)) (eq (sub $members (len $down)) (div $members 2 | add1)) }}
    {{- fail (printf "an upgrade may restart %s, and the cluster would lose its quorum, because these pods are not ready: %s. Repair them first, or accept the outage with --set allowQuorumLoss=true" $last (join ", " $down)) }}
  {{- end }}
{{- end }}
{{- end }}
