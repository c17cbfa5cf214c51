# An agent on each Kubernetes node, for faults inside pods. It has all rights on its node. Apply deploy/kubernetes.yaml first.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: chaosboard-agent, namespace: chaosboard}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: chaosboard-agent}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: chaosboard-agent, app.kubernetes.io/part-of: chaosboard}
    spec:
      automountServiceAccountToken: false
      hostPID: true  # faults hit the processes of other pods
      tolerations: [{operator: Exists}]  # a pod on a node without an agent gets no faults inside it
      containers:
        - name: agent
          image: chaosboard:latest
          args: [agent, $(NODE)]
          env:
            - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: REDIS_URL, valueFrom: {secretKeyRef: {name: chaosboard, key: REDIS_URL}}}
          resources: {requests: {cpu: 100m, memory: 128Mi}}
          securityContext: {privileged: true, runAsUser: 0}
          lifecycle:  # its warden ends with the container
            preStop: {exec: {command: [sh, -c, 'python -m engine heal --all --state "/var/lib/chaosboard/agents/$NODE"']}}
          volumeMounts:
            - {name: state, mountPath: /var/lib/chaosboard}
            - {name: containers, mountPath: /var/log/containers, readOnly: true}
      volumes:
        - {name: state, hostPath: {path: /var/lib/chaosboard-agent, type: DirectoryOrCreate}}  # rollback data outlives the pod
        - {name: containers, hostPath: {path: /var/log/containers}}
