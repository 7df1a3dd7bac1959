{{- /*
SPDX-License-Identifier: Apache-2.0
Rejects an upgrade whose first restart, or whose lower number of pods, would cost the cluster its quorum.

A StatefulSet whose pods start in parallel replaces its last pod even if another pod is down, and
ignores the disruption budget. The policy OrderedReady would wait, but it could never start all
pods, because the first one is not ready alone.

An upgrade passes if the last pod is not ready, or if there is no quorum to lose, because it may be
the repair. Without a connection to Kubernetes, as in `helm template`, lookup finds nothing.
*/}}
{{- if not (or .Values.maintenance .Values.allowQuorumLoss) }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
  {{- /* A pod that this upgrade adds is not yet a member. One that it removes still is, if it is ready. */}}
  {{- $members := min .spec.replicas $.Values.replicas | int }}
  {{- $last := printf "%s-%d" $.Release.Name (sub $members 1) }}
  {{- $down := list }}
  {{- $dropped := list }}
  {{- range $number := until (int .spec.replicas) }}
    {{- $name := printf "%s-%d" $.Release.Name $number }}
    {{- $pod := lookup "v1" "Pod" $.Release.Namespace $name }}
    {{- $ready := false }}
    {{- range dig "status" "conditions" list $pod }}
      {{- $ready = or $ready (and (eq .type "Ready") (eq .status "True")) }}
    {{- end }}
    {{- $ready = and $ready (not (dig "metadata" "deletionTimestamp" "" $pod)) }}
    {{- if and (lt $number $members) (not $ready) }}
      {{- $down = append $down $name }}
    {{- else if and (ge $number $members) $ready }}
      {{- $dropped = append $dropped $name }}
    {{- end }}
  {{- end }}
  {{- $left := sub $members (len $down) }}
  {{- $quorum := div (add $members (len $dropped)) 2 | add1 }}
  {{- if and (lt $left $quorum) (ge (add $left (len $dropped)) $quorum) }}
    {{- fail (printf "the cluster would lose its quorum, because replicas=%d deletes pods that are still ready: %s. Remove their members first, and wait until the pods are not ready (see docs/server/kubernetes.md), or accept the outage with --set allowQuorumLoss=true" $members (join ", " $dropped)) }}
  {{- end }}
  {{- if and $down (not (has $last $down)) (eq $left (div $members 2 | add1)) }}
    {{- fail (printf "an upgrade may restart %s, and the cluster would lose its quorum, because these pods are not ready: %s. Repair them first, or accept the outage with --set allowQuorumLoss=true" $last (join ", " $down)) }}
  {{- end }}
{{- end }}
{{- end }}
