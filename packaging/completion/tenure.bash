# bash completion for tenure. tests/cluster/manual.test.py compares it with --help.

_tenure() {
    local word=${COMP_WORDS[COMP_CWORD]} previous=${COMP_WORDS[COMP_CWORD - 1]} command= i
    local commands="lock unlock who locks hand-over leader members groups init recover backup restore status top"
    commands+=" log get put del watch txn lease compact alarm bench auth user role migrate"
    local options="--endpoints --user --timeout --json --ca --cert --key --help --version"
    for ((i = 1; i < COMP_CWORD; i++)); do
        case ${COMP_WORDS[i]} in
        --) # the command that runs under the lock
            if declare -F _command_offset >/dev/null; then
                _command_offset $((i + 1))
            fi
            return
            ;;
        lock | unlock | who | locks | hand-over | leader | members | init | recover | backup | restore | \
            status | top | log | get | put | del | watch | txn | lease | compact | alarm | bench | \
            groups | auth | user | role | migrate)
            command=${command:-${COMP_WORDS[i]}}
            ;;
        esac
    done
    case $command in
    lock) options+=" --wait --at-least --detach --durable --shared --limit --ttl --label --priority --margin --table" ;;
    unlock) options+=" --force --durable --table" ;;
    who) options+=" --table --durable" ;;
    locks) options+=" --durable --table --prefix --watch --duration" ;;
    hand-over) options+=" --to --table" ;;
    members) options+=" --within" ;;
    groups) options+=" --within --yes" ;;
    status) options+=" --groups" ;;
    top) options+=" --table --duration --control" ;;
    get) options+=" --prefix --rev --limit --keys-only --serializable" ;;
    put) options+=" --lease" ;;
    del | role) options+=" --prefix" ;;
    watch) options+=" --prefix --rev --duration" ;;
    bench) options+=" --clients --connections --watchers --factor --rate --count --key-size --value-size --duration" ;;
    backup) options+=" --data-dir --verify --yes" ;;
    init) options="--name --data-dir --cluster --initial-cluster-token --json --help --version" ;;
    restore) options="--name --data-dir --cluster --initial-cluster-token --bump-revision --skip-hash-check --json --help --version" ;;
    migrate)
        options="--from --to --timeout --json --ca --cert --key --from-ca --from-cert --from-key"
        options+=" --from-user --to-user"
        options+=" --help --version"
        ;;
    recover) options="--yes --json --help --version" ;;
    log) options="--group --from --json --help --version" ;;
    esac
    if [[ $options == *-user* ]]; then
        options+=" --password-file"
    fi
    case $previous in
    --data-dir)
        mapfile -t COMPREPLY < <(compgen -d -- "$word")
        return
        ;;
    --ca | --cert | --key | --from-ca | --from-cert | --from-key | --control | --password-file)
        mapfile -t COMPREPLY < <(compgen -f -- "$word")
        return
        ;;
    esac
    if [[ $word == -* ]]; then
        mapfile -t COMPREPLY < <(compgen -W "$options" -- "$word")
    elif [[ -z $command ]]; then
        mapfile -t COMPREPLY < <(compgen -W "$commands" -- "$word")
    elif [[ $command == backup || $command == restore ]]; then
        mapfile -t COMPREPLY < <(compgen -f -- "$word")
    fi
}
complete -F _tenure tenure
