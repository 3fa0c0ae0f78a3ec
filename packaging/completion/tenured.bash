# bash completion for tenured. tests/cluster/tool/manual.test.py compares it with --help.

_tenured() {
    local word=${COMP_WORDS[COMP_CWORD]} previous=${COMP_WORDS[COMP_CWORD - 1]}
    local options="--name --cluster --peers --bootstrap --join --follower --data-dir --diskless --listen-client
        --listen-peer --advertise-peer --advertise-client --lease --table --names-max --drift-ppm --want --peer-ca --backup-to
        --backup-every --backup-keep --client-connections-max --require-login
        --etcd-version --witness --witness-log-bytes --leader-priority --audit-log
        --derived-tls --second-key-file --cert-names --client-cert-optional
        --peer-cert --peer-key --peer-crl --cluster-key-file --client-ca --client-cert --client-key
        --client-crl --permissions --insecure --config-file --log-format --log-level --help
        --help-all --version
        --listen-client-urls --listen-client-http-urls --listen-metrics-urls
        --advertise-client-urls --listen-peer-urls
        --initial-advertise-peer-urls --initial-cluster --initial-cluster-token
        --initial-cluster-state --election-timeout --auto-compaction-mode
        --auto-compaction-retention --heartbeat-interval --cert-file --key-file
        --trusted-ca-file --client-cert-auth --client-crl-file --peer-cert-file --peer-key-file
        --peer-trusted-ca-file --peer-client-cert-auth --peer-crl-file --wal-dir --pre-vote
        --enable-v2 --logger --log-outputs --snapshot-count --strict-reconfig-check
        --quota-backend-bytes --auth-token --auth-token-ttl --bcrypt-cost --max-request-bytes
        --max-txn-ops --max-concurrent-streams --grpc-keepalive-min-time --grpc-keepalive-interval
        --grpc-keepalive-timeout --watch-progress-notify-interval --metrics
        --experimental-watch-progress-notify-interval
        --experimental-initial-corrupt-check --experimental-corrupt-check-time
        --log-package-levels --debug --max-snapshots --max-wals --backend-batch-interval
        --cipher-suites --tls-min-version --tls-max-version --auto-tls --peer-auto-tls
        --backend-batch-limit --initial-election-tick-advance
        --experimental-compact-hash-check-enabled --experimental-compact-hash-check-time
        --experimental-enable-lease-checkpoint --experimental-enable-v2v3
        --experimental-backend-bbolt-freelist-type --experimental-compaction-batch-limit
        --experimental-peer-skip-client-san-verification --experimental-warning-apply-duration
        --feature-gates --enable-pprof --enable-grpc-gateway --cors --discovery-fallback
        --discovery-proxy --discovery-srv-name --proxy-failure-wait --proxy-refresh-interval
        --proxy-dial-timeout --proxy-write-timeout --proxy-read-timeout --self-signed-cert-validity
        --backend-bbolt-freelist-type --socket-reuse-port --socket-reuse-address --raft-read-timeout
        --raft-write-timeout --v2-deprecation --client-cert-file --client-key-file
        --enable-log-rotation --log-rotation-config-json --experimental-enable-distributed-tracing
        --experimental-distributed-tracing-address --experimental-distributed-tracing-service-name
        --experimental-distributed-tracing-instance-id
        --experimental-distributed-tracing-sampling-rate
        --experimental-enable-lease-checkpoint-persist --experimental-compaction-sleep-interval
        --experimental-downgrade-check-time --experimental-memory-mlock
        --experimental-txn-mode-write-with-shared-buffer
        --experimental-bootstrap-defrag-threshold-megabytes
        --experimental-stop-grpc-service-on-defrag --unsafe-no-fsync
        --corrupt-check-time --compact-hash-check-time --compaction-batch-limit
        --compaction-sleep-interval --warning-apply-duration --memory-mlock --downgrade-check-time
        --bootstrap-defrag-threshold-megabytes --peer-skip-client-san-verification
        --enable-distributed-tracing --distributed-tracing-address
        --distributed-tracing-service-name --distributed-tracing-instance-id
        --distributed-tracing-sampling-rate --warning-unary-request-duration
        --experimental-warning-unary-request-duration --snapshot-catchup-entries
        --experimental-snapshot-catchup-entries --max-learners --experimental-max-learners
        --next-cluster-version-compatible --log-output --discovery-token --discovery-dial-timeout
        --discovery-request-timeout --discovery-keepalive-time --discovery-keepalive-timeout
        --discovery-insecure-transport --discovery-insecure-skip-tls-verify --discovery-cert
        --discovery-key --discovery-cacert --discovery-user --discovery-password"
    case $previous in
    --data-dir | --backup-to)
        mapfile -t COMPREPLY < <(compgen -d -- "$word")
        ;;
    --peer-ca | --peer-cert | --peer-key | --peer-crl | --cluster-key-file | --client-ca | \
        --client-cert | --client-key | --client-crl | --permissions | --audit-log | --config-file | *-file)
        mapfile -t COMPREPLY < <(compgen -f -- "$word")
        ;;
    --tls-min-version | --tls-max-version)
        mapfile -t COMPREPLY < <(compgen -W "TLS1.2 TLS1.3" -- "$word")
        ;;
    --derived-tls)
        mapfile -t COMPREPLY < <(compgen -W "off allow prefer require" -- "$word")
        ;;
    --log-format)
        mapfile -t COMPREPLY < <(compgen -W "text json" -- "$word")
        ;;
    --initial-cluster-state)
        mapfile -t COMPREPLY < <(compgen -W "new existing" -- "$word")
        ;;
    --auto-compaction-mode)
        mapfile -t COMPREPLY < <(compgen -W "periodic revision" -- "$word")
        ;;
    --log-level)
        mapfile -t COMPREPLY < <(compgen -W "error warning info debug" -- "$word")
        ;;
    *)
        mapfile -t COMPREPLY < <(compgen -W "$options" -- "$word")
        ;;
    esac
}
complete -F _tenured tenured
