# bash completion for kvctl, written by `kvctl completion bash`.
# For this shell: source <(kvctl completion bash)
_kvctl_ask() {
    case $1 in
        nodes) kvctl cluster members --timeout 1s | awk 'NR > 2 { print $2 }' ;;
        keys) kvctl scan --keys-only --limit 100 --timeout 1s -- "$2" ;;
    esac 2> /dev/null | grep -x '[[:alnum:]/_.:@%+,=-]*'
}
# Adds what the cluster knows to the offers.
_kvctl_offer() {
    local typed=${COMP_LINE:0:COMP_POINT} rest word
    typed=${typed##*[[:space:]]}
    # The shell replaces only what stands behind the last character that breaks words, such as a colon.
    rest=${typed##*["$COMP_WORDBREAKS"]}
    for word in $(compgen -W "$(_kvctl_ask "$1" "$typed")" -- "$typed"); do
        COMPREPLY+=("${word#"${typed%"$rest"}"}")
    done
}
_kvctl() {
    local cur=${COMP_WORDS[COMP_CWORD]} prev=${COMP_WORDS[COMP_CWORD-1]} path= words= asks= word
    for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
        case "${path:+$path }$word" in
            'put'|'get'|'delete'|'add'|'scan'|'batch'|'outcome'|'export'|'import'|'sync'|'copy'|'edit'|'history'|'history show'|'history list'|'history enable'|'history disable'|'history purge'|'undo'|'rollback'|'conflicts'|'conflicts list'|'conflicts show'|'conflicts restore'|'conflicts delete'|'exec'|'watch'|'services'|'lock'|'register'|'run-once'|'cluster'|'cluster init'|'cluster join'|'cluster invite'|'cluster replace'|'cluster leave'|'cluster rebalance'|'cluster rebuild'|'cluster recover'|'cluster acknowledge'|'cluster rotate-key'|'cluster finalize-upgrade'|'cluster status'|'cluster ring'|'cluster members'|'cluster ca'|'cluster new-secret'|'cluster secret'|'op'|'op list'|'op show'|'op wait'|'op cancel'|'op pause'|'op resume'|'node'|'node safe-to-stop'|'node safe-to-wipe'|'node drain'|'node admit'|'snapshot'|'snapshot save'|'snapshot info'|'snapshot verify'|'snapshot restore'|'snapshot export'|'snapshot drill'|'snapshot list'|'snapshot copy'|'snapshot auto'|'token'|'token create'|'token derive'|'token list'|'token update'|'token rotate'|'token revoke'|'explain'|'top'|'du'|'leases'|'doctor'|'check'|'bench'|'repair'|'gc'|'gc why'|'gc forget'|'help'|'version'|'schema'|'completion')
                path="${path:+$path }$word" ;;
            'exec --'|'watch --'|'lock --'|'register --'|'run-once --')
                if [[ $prev == -- ]]; then COMPREPLY=($(compgen -c -- "$cur")); fi; return ;;
        esac
    done
    case "$prev" in
        --endpoints) return ;;
        --token-file) return ;;
        --timeout) return ;;
        --consistency) COMPREPLY=($(compgen -W 'fast strong' -- "$cur")); return ;;
        --value) return ;;
        --ttl) return ;;
        --if-version) return ;;
        --request-id) return ;;
        --at-least) return ;;
        --at) return ;;
        --default) return ;;
        --age-identity) return ;;
        --prefix) _kvctl_offer keys; return ;;
        --min) return ;;
        --max) return ;;
        --start) _kvctl_offer keys; return ;;
        --end) _kvctl_offer keys; return ;;
        --limit) return ;;
        --cursor) return ;;
        --key) _kvctl_offer keys; return ;;
        --format) COMPREPLY=($(compgen -W 'env kvd' -- "$cur")); return ;;
        --offset) return ;;
        --exclude) return ;;
        --message) return ;;
        --wait) return ;;
        --service) return ;;
        --only) return ;;
        --since) return ;;
        --keep) return ;;
        --for) return ;;
        --by) return ;;
        --to) return ;;
        --env) _kvctl_offer keys; return ;;
        --allow) return ;;
        --settle) return ;;
        --stop-timeout) return ;;
        --fallback) return ;;
        --trial) return ;;
        --check) return ;;
        --rolling) _kvctl_offer keys; return ;;
        --from) return ;;
        --max-memory) return ;;
        --every) return ;;
        --size) return ;;
        --partitions) return ;;
        --address) return ;;
        --zone) return ;;
        --weight) return ;;
        --prefer-zone) return ;;
        --lost) _kvctl_offer nodes; return ;;
        --only-token) return ;;
        --role) COMPREPLY=($(compgen -W 'backup monitor read write' -- "$cur")); return ;;
        --read-prefix) _kvctl_offer keys; return ;;
        --expires) return ;;
        --secret-file) return ;;
        --members) return ;;
        --cluster-secret) return ;;
        --add-prefix) _kvctl_offer keys; return ;;
        --add-read-prefix) _kvctl_offer keys; return ;;
        --separator) return ;;
        --owner) return ;;
        --snapshot-age) return ;;
        --clients) return ;;
        --depth) return ;;
        --connections) return ;;
        --rate) return ;;
        --ops) return ;;
        --duration) return ;;
        --mix) return ;;
        --keys) return ;;
        --value-size) return ;;
        --zipf) return ;;
        --partition) return ;;
    esac
    case "$path" in
        '') words='put get delete add scan batch outcome export import sync copy edit history undo rollback conflicts exec watch services lock register run-once cluster op node snapshot token explain top du leases doctor check bench repair gc help version schema completion --help --endpoints --token-file --json --timeout --consistency --no-color --trace' ;;
        'put') asks=keys words='--value --strong --fast --ttl --if-absent --if-present --if-version --if-held --print-old --request-id --quiet --yes --key-base64 --value-base64 --trace --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'get') asks=keys words='--quorum --local --nearest --at-least --at --default --raw --age-identity --key-base64 --trace --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'delete') asks=keys words='--prefix --yes --strong --fast --if-present --if-version --if-held --print-old --request-id --quiet --key-base64 --trace --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'add') asks=keys words='--min --max --ttl --if-present --if-version --if-held --request-id --quiet --key-base64 --trace --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'scan') asks=keys words='--start --end --limit --keys-only --null --count --quorum --local --nearest --cursor --key-base64 --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'batch') words='--strong --fast --if-present --if-held --print-old --request-id --per-partition --quiet --yes --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'outcome') words='--key --key-base64 --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'export') asks=keys words='--format --map-names --key-base64 --local --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'import') words='--format --prefix --strong --fast --if-absent --allow-empty --offset --quiet --plan --diff --show-secrets --yes --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'sync') words='--prune --exclude --tracked --strict --trim --plan --check --diff --show-secrets --format --message --yes --wait --min --service --ignore-lost --undo-on-failure --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'copy') words='--only --overwrite --if-absent --plan --diff --show-secrets --yes --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'edit') asks=keys words='--force --diff --show-secrets --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'history') words='show list enable disable purge --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'history show') asks=keys words='--prefix --since --diff --show-secrets --key-base64 --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'history list') asks=keys words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'history enable') asks=keys words='--all --manual --keep --for --yes --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'history disable') asks=keys words='--all --manual --yes --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'history purge') asks=keys words='--prefix --yes --key-base64 --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'undo') words='--prefix --by --plan --diff --show-secrets --skip-incomplete --yes --key-base64 --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'rollback') asks=keys words='--prefix --to --plan --diff --show-secrets --skip-incomplete --recorded-times --yes --key-base64 --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'conflicts') words='list show restore delete --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'conflicts list') words='--key --key-base64 --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'conflicts show') words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'conflicts restore') words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'conflicts delete') words='--all --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'exec') words='--env --map-names --allow --age-identity --wait --restart-on-change --settle --stop-timeout --fallback --trial --check --rolling --no-rolling --yes --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'watch') asks=keys words='--key --keys-only --from --settle --rolling --max-memory --key-base64 --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'services') asks=keys words='--wait --min --service --ignore-lost --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'lock') asks=keys words='--ttl --wait --value --evict --key-base64 --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'register') asks=keys words='--ttl --check --key-base64 --value-base64 --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'run-once') asks=keys words='--every --ttl --wait --key-base64 --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'cluster') words='init join invite replace leave rebalance rebuild recover acknowledge rotate-key finalize-upgrade status ring members ca new-secret secret --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'cluster init') words='--size --partitions --address --secured --if-absent --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'cluster join') words='--address --detach --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'cluster invite') words='--plan --zone --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'cluster replace') asks=nodes words='--plan --zone --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'cluster leave') asks=nodes words='--plan --detach --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'cluster rebalance') words='--plan --detach --weight --zone --prefer-zone --no-prefer-zone --regroup --yes --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'cluster rebuild') words='--plan --detach --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'cluster recover') words='--lost --plan --yes --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'cluster acknowledge') words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'cluster rotate-key') words='--finish --force --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'cluster finalize-upgrade') words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'cluster status') words='--watch --wait --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'cluster ring') words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'cluster members') words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'cluster ca') words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'cluster new-secret') words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'cluster secret') words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'op') words='list show wait cancel pause resume --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'op list') words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'op show') words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'op wait') words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'op cancel') words='--plan --detach --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'op pause') words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'op resume') words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'node') words='safe-to-stop safe-to-wipe drain admit --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'node safe-to-stop') asks=nodes words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'node safe-to-wipe') asks=nodes words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'node drain') asks=nodes words='--undo --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'node admit') words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'snapshot') words='save info verify restore export drill list copy auto --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'snapshot save') words='--keep --incremental --strict --no-pause --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'snapshot info') words='--at --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'snapshot verify') words='--at --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'snapshot restore') words='--at --merge --tokens --only-token --key --prefix --overwrite --plan --diff --show-secrets --yes --key-base64 --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'snapshot export') words='--at --key-base64 --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'snapshot drill') words='--at --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'snapshot list') words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'snapshot copy') words='--keep --track --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'snapshot auto') words='--keep --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'token') words='create derive list update rotate revoke --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'token create') words='--role --prefix --read-prefix --all-keys --expires --secret-file --if-absent --yes --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'token derive') words='--members --cluster-secret --secret-file --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'token list') words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'token update') words='--role --prefix --read-prefix --add-prefix --add-read-prefix --no-read-prefix --all-keys --yes --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'token rotate') words='--expires --finish --force --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'token revoke') words='--if-present --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'explain') asks=keys words='--key-base64 --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'top') words='--by --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'du') asks=keys words='--limit --separator --key-base64 --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'leases') asks=keys words='--owner --revoke --force --key-base64 --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'doctor') words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'check') words='--snapshot-age --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'bench') words='--clients --depth --connections --rate --ops --duration --mix --keys --value-size --strong --fast --quorum --local --nearest --zipf --no-fill --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'repair') asks=nodes words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'gc') words='why forget --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'gc why') asks=keys words='--key-base64 --partition --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'gc forget') words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'help') words='add batch bench check cluster completion conflicts copy delete doctor du edit exec explain export gc get help history import leases lock node op outcome put register repair rollback run-once scan schema services snapshot sync token top undo version watch --man --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'version') words='--help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'schema') words='kvd.accept/1 kvd.activity/1 kvd.bench/1 kvd.ca/1 kvd.change/1 kvd.changes/1 kvd.command/1 kvd.conflict/1 kvd.connect/1 kvd.count/1 kvd.delete/1 kvd.deleted/1 kvd.deploy/1 kvd.doctor/1 kvd.drain/1 kvd.error/1 kvd.event/1 kvd.explain/1 kvd.gc/1 kvd.history-policies/1 kvd.import/1 kvd.init/1 kvd.key-change/1 kvd.key-plan/1 kvd.key/1 kvd.lease/1 kvd.members/1 kvd.op/1 kvd.overview/1 kvd.prefix-restore/1 kvd.prefix/1 kvd.progress/1 kvd.read/1 kvd.record/1 kvd.recover/1 kvd.repair/1 kvd.restore/1 kvd.ring/1 kvd.scan/1 kvd.secret/1 kvd.services/1 kvd.sizes/1 kvd.snapshot-chain/1 kvd.snapshot-copy/1 kvd.snapshot/1 kvd.status/1 kvd.stop/1 kvd.token/1 kvd.top/1 kvd.undo-plan/1 kvd.version/1 kvd.whoami/1 kvd.write/1 --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
        'completion') words='bash fish zsh --help --endpoints --token-file --json --timeout --consistency --no-color' ;;
    esac
    COMPREPLY=($(compgen -W "$words" -- "$cur"))
    if [[ -n $asks && $cur != -* ]]; then _kvctl_offer "$asks"; fi
}
complete -o default -F _kvctl kvctl
