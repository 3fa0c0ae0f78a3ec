# The image of tenure in your registry, such as registry.example/tenure/tenured:0.6.0. Required.
image: ""
imagePullSecrets: []  # such as [{name: my-registry}]

# The number of members: 3, 5 or 7, or 1 for a trial. Remove members before you lower it.
replicas: 3

# The name of your own Secret with the cluster key: 64 hexadecimal digits in its entry cluster.key.
# If it is empty, the chart generates a Secret once. That needs a cluster, so Argo CD can't do it.
keySecret: ""

# Each member's volume. Kubernetes does not let an upgrade change these values.
storage:
  size: 8Gi
  className: ""  # empty: the default class

# The quota of the store follows the memory limit.
resources:
  requests: {cpu: 100m, memory: 1Gi}
  limits: {memory: 1Gi}

# More options of tenured, such as [--auto-compaction-retention=1h].
extraArgs: []

nodeSelector: {}
tolerations: []
# Members prefer nodes that differ in this label.
topologyKey: kubernetes.io/hostname

# For the Prometheus Operator.
serviceMonitor:
  enabled: false
  labels: {}

# true: an upgrade begins even if a member is down, or if `replicas` leaves a member without a pod.
skipUpgradeCheck: false

# true: the pods run no members, so that `tenure restore` or `tenure recover` can use their volumes.
maintenance: false
