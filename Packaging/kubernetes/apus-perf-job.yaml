# Runs one scenario of apus-perf in four pods. Perf/SHARDS.md shows how to start it and how
# to merge the results. The ConfigMap `apus-perf` has scenario.yaml, HOST, RUN and START_AT.
apiVersion: batch/v1
kind: Job
metadata:
  name: apus-perf
spec:
  completionMode: Indexed
  # To change the number of shards, change these two and SHARDS below.
  completions: 4
  parallelism: 4
  # A shard cannot start again after START_AT. If one fails, the others are stopped.
  backoffLimit: 0
  template:
    metadata:
      labels: {app.kubernetes.io/name: apus-perf}
    spec:
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: apus-perf}
      # The log of this container shows the progress.
      initContainers:
        - name: shard
          # Build the image from Packaging/container/Dockerfile and push it to your registry.
          image: &image apus
          command:
            - sh
            - -c
            - |
              apus-perf run /scenario/scenario.yaml --host "$HOST" --json /results/shard.json \
                --shard "$((JOB_COMPLETION_INDEX + 1))/$SHARDS" --run "$RUN" --start-at "$START_AT"
              # A shard that has results has done its job. The merge gives the verdict.
              grep -q '"line":"end"' /results/shard.json
          env:
            - {name: SHARDS, value: "4"}
          # The scenario can use these variables, such as ${PASSWORD}.
          envFrom:
            - configMapRef: {name: apus-perf}
            - secretRef: {name: apus-perf, optional: true}
          # No CPU limit: throttling would count as latency.
          resources:
            requests: {cpu: "1", memory: 512Mi}
          securityContext: &restricted
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: scenario, mountPath: /scenario, readOnly: true}
            - {name: results, mountPath: /results}
      # Keeps the shard's file for a day, so that it can be copied. A log would be too small for it.
      containers:
        - name: results
          image: *image
          command: [sleep, "86400"]
          resources:
            requests: {cpu: 10m, memory: 16Mi}
          securityContext: *restricted
          volumeMounts:
            - {name: results, mountPath: /results, readOnly: true}
      volumes:
        - name: scenario
          configMap: {name: apus-perf}
        - name: results
          emptyDir: {}
