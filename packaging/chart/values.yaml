# SPDX-License-Identifier: Apache-2.0
# The manual explains these values in docs/server/kubernetes.md.
# Objects are named after the Helm release. The comments below assume the release "firn".

# Required: Firn's image in your registry, such as registry.example.com/firn:0.6.
image: ""
# For example: [{name: registry-login}]
imagePullSecrets: []

# Members of the cluster. Each needs its own worker node.
replicas: 3
# Whether a majority of pods with empty volumes may create a cluster. Set this to false once the
# cluster exists.
bootstrap: true
# Start the pods without their servers, so that you can restore or recover their volumes.
# See docs/server/kubernetes-recovery.md.
maintenance: false
# Upgrade even though so many pods are down that restarting another one stops the cluster. Pass this
# with --set, so that it applies only once.
allowQuorumLoss: false

# Settings of `firn serve`, from docs/reference/settings.md.
settings:
  memory: 1GiB
  tls-client-certificates: required
# Of each server. See docs/server/sizing.md.
resources:
  requests: {cpu: "1", memory: 3Gi}
  limits: {memory: 3Gi}
# `helm upgrade` alone cannot change these. See docs/server/kubernetes.md#grow-the-volumes.
volume:
  size: 20Gi
  # Empty selects the default class.
  storageClass: ""

# Leave a pod pending unless the pods are spread evenly over at least three zones. Otherwise the
# scheduler only prefers an even spread.
requireZones: false
nodeSelector: {}
tolerations: []
clusterDomain: cluster.local

# The servers use the Secret firn-tls, and the backup job uses the Secret firn-root.
tls:
  # Have cert-manager issue and renew both Secrets. Otherwise you create them.
  certManager: false
  # Your own issuer, such as {kind: Issuer, name: firn-vault}. It must fill in ca.crt, and its CA
  # must serve only this cluster, because anyone who can use it can act as a member or as root. By
  # default, the chart creates a CA and its Issuer firn-ca.
  issuerRef: {}

archive:
  # Where every member archives its writes, such as s3://bucket/archive. Empty disables the archive.
  url: ""
backup:
  # The prefix under which a job saves backups, such as s3://bucket/backups. Empty disables the job.
  url: ""
  # In cron's format, and in UTC.
  schedule: "0 3 * * *"
  # A job fails if it has not finished by then, so that it cannot block the next one.
  deadlineSeconds: 43200
# How the servers and the backup job use those URLs.
bucket:
  # A Secret with variables such as AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_ENDPOINT_URL.
  credentialsSecret: ""
  # Your ServiceAccount for the pods, if its web identity grants the access.
  serviceAccount: ""
  # A Secret whose entry archive.key encrypts the archive and the backups.
  keySecret: ""

monitoring:
  # Create a ScrapeConfig and a PrometheusRule for the Prometheus operator.
  enabled: false
  # Also scrape the etcd-compatible metrics on port 2381, and add etcd's alerts.
  etcd: false
  # The labels by which your Prometheus selects both objects, such as {release: prometheus}.
  labels: {}
