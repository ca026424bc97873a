#compdef kvctl
# zsh completion for kvctl, written by `kvctl completion zsh`.
# For every shell: save it as _kvctl in a directory of $fpath.
_kvctl_ask() {
    case $1 in
        nodes) kvctl cluster members --timeout 1s | awk 'NR > 2 { print $2 }' ;;
        keys) kvctl scan --keys-only --limit 100 --timeout 1s -- "$2" ;;
    esac 2> /dev/null | grep -x '[[:alnum:]/_.:@%+,=-]*'
}
_kvctl() {
    local place= asks= word
    local -a offers
    for word in "${(@)words[2,CURRENT-1]}"; do
        case "${place:+$place }$word" in
            'put'|'get'|'delete'|'add'|'scan'|'batch'|'outcome'|'export'|'import'|'sync'|'copy'|'edit'|'history'|'history show'|'history list'|'history enable'|'history disable'|'history purge'|'undo'|'rollback'|'conflicts'|'conflicts list'|'conflicts show'|'conflicts restore'|'conflicts delete'|'exec'|'watch'|'services'|'lock'|'register'|'run-once'|'cluster'|'cluster init'|'cluster join'|'cluster invite'|'cluster replace'|'cluster leave'|'cluster rebalance'|'cluster rebuild'|'cluster recover'|'cluster acknowledge'|'cluster rotate-key'|'cluster finalize-upgrade'|'cluster status'|'cluster ring'|'cluster members'|'cluster ca'|'cluster new-secret'|'cluster secret'|'op'|'op list'|'op show'|'op wait'|'op cancel'|'op pause'|'op resume'|'node'|'node safe-to-stop'|'node safe-to-wipe'|'node drain'|'node admit'|'snapshot'|'snapshot save'|'snapshot info'|'snapshot verify'|'snapshot restore'|'snapshot export'|'snapshot drill'|'snapshot list'|'snapshot copy'|'snapshot auto'|'token'|'token create'|'token derive'|'token list'|'token update'|'token rotate'|'token revoke'|'explain'|'top'|'du'|'leases'|'doctor'|'check'|'bench'|'repair'|'gc'|'gc why'|'gc forget'|'help'|'version'|'schema'|'completion')
                place="${place:+$place }$word" ;;
            'exec --'|'watch --'|'lock --'|'register --'|'run-once --')
                if [[ ${words[CURRENT-1]} == -- ]]; then _command_names -e; else _files; fi; return ;;
        esac
    done
    case "${words[CURRENT-1]}" in
        --endpoints) return ;;
        --token-file) return ;;
        --timeout) return ;;
        --consistency) compadd -- fast strong; return ;;
        --value) return ;;
        --ttl) return ;;
        --if-version) return ;;
        --request-id) return ;;
        --at-least) return ;;
        --at) return ;;
        --default) return ;;
        --age-identity) return ;;
        --prefix) compadd -- ${(f)"$(_kvctl_ask keys "$PREFIX")"}; return ;;
        --min) return ;;
        --max) return ;;
        --start) compadd -- ${(f)"$(_kvctl_ask keys "$PREFIX")"}; return ;;
        --end) compadd -- ${(f)"$(_kvctl_ask keys "$PREFIX")"}; return ;;
        --limit) return ;;
        --cursor) return ;;
        --key) compadd -- ${(f)"$(_kvctl_ask keys "$PREFIX")"}; return ;;
        --format) compadd -- env kvd; return ;;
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
        --env) compadd -- ${(f)"$(_kvctl_ask keys "$PREFIX")"}; return ;;
        --allow) return ;;
        --settle) return ;;
        --stop-timeout) return ;;
        --fallback) return ;;
        --trial) return ;;
        --check) return ;;
        --rolling) compadd -- ${(f)"$(_kvctl_ask keys "$PREFIX")"}; return ;;
        --from) return ;;
        --max-memory) return ;;
        --every) return ;;
        --size) return ;;
        --partitions) return ;;
        --address) return ;;
        --zone) return ;;
        --weight) return ;;
        --prefer-zone) return ;;
        --lost) compadd -- ${(f)"$(_kvctl_ask nodes "$PREFIX")"}; return ;;
        --only-token) return ;;
        --role) compadd -- backup monitor read write; return ;;
        --read-prefix) compadd -- ${(f)"$(_kvctl_ask keys "$PREFIX")"}; return ;;
        --expires) return ;;
        --secret-file) return ;;
        --members) return ;;
        --cluster-secret) return ;;
        --add-prefix) compadd -- ${(f)"$(_kvctl_ask keys "$PREFIX")"}; return ;;
        --add-read-prefix) compadd -- ${(f)"$(_kvctl_ask keys "$PREFIX")"}; return ;;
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
    case "$place" in
        '') offers=(
            'put:set the value of a key'
            'get:get the values of keys'
            'delete:delete keys; a missing key is not an error'
            'add:add to a counter atomically, and print the sum'
            'scan:list keys and values in key order'
            'batch:apply several writes and checks atomically'
            'outcome:check if a write was applied; abort it if not'
            'export:export records as JSON lines or an env file'
            'import:import records or a file of settings'
            'sync:make a prefix equal to a directory or a file'
            'copy:copy the keys under a prefix to another'
            'edit:edit a value in your editor'
            'history:record and show who changed keys'
            'undo:list recent commands, or revert one of them'
            'rollback:return keys to their values at a time'
            'conflicts:inspect and restore fast writes discarded in conflicts'
            'exec:run a command with keys as environment variables'
            'watch:print changes of keys, or run a command after them'
            'services:show whether services use the current values'
            'lock:run a command while holding a lock'
            'register:keep records while a command runs'
            'run-once:run a job on one of several hosts'
            'cluster:bootstrap, resize and inspect the cluster'
            'op:track, cancel or pause membership and rebalance operations'
            'node:prepare a node for maintenance'
            'snapshot:back up and restore the cluster'\''s data'
            'token:manage client access tokens'
            'explain:show a key'\''s partition and its replicas'\'' state'
            'top:show live request rates per node, token or key'
            'du:show the largest folders and keys'
            'leases:list leases, and who holds each lock'
            'doctor:check this host and the cluster for risks'
            'check:run a health check for Nagios or Icinga'
            'bench:benchmark throughput and latency'
            'repair:compare all replicas now; replace corrupt ones'
            'gc:inspect the garbage collection of tombstones'
            'help:show help for a command'
            'version:print the version of kvctl'
            'schema:print the JSON Schema of a --json document'
            'completion:print a shell completion script'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            '--trace:show the latency breakdown of a put, get, delete or add'
            ) ;;
        'put') asks=keys offers=(
            '--value:use this text literally as the value, instead of VALUE'
            '--strong:acknowledge when a quorum (two of three replicas) has the write on disk; linearizable (default)'
            '--fast:acknowledge when the primary has the write on disk; it is replicated asynchronously'
            '--ttl:time to live\: the key expires after this duration'
            '--if-absent:write only if the key does not exist; implies --strong'
            '--if-present:write only if the key exists; implies --strong'
            '--if-version:compare-and-swap\: write only if the key has this revision or version (term.index), as '\''get --json'\'' prints them; implies --strong'
            '--if-held:write only while the surrounding '\''kvctl lock'\'' is held; keys need the lock'\''s {hash tag}; implies --strong'
            '--print-old:print the value that the key had, of at most 64 KiB; implies --strong'
            '--request-id:idempotency key\: a retry returns the first write'\''s outcome instead of writing again. ID is a UUID, valid for one hour, or TIME\:NAME with any unique NAME, valid until TIME (Unix time in ms, at most 1h ahead); implies --strong'
            '--quiet:print only errors'
            '--yes:proceed where kvctl would refuse or ask'
            '--key-base64:KEY is base64-encoded'
            '--value-base64:the value is base64-encoded, also if it is read from a file or standard input'
            '--trace:show the latency breakdown of a put, get, delete or add'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'get') asks=keys offers=(
            '--quorum:confirm each read with a majority, so that it depends on no clock'
            '--local:also answer in an outage, from the primary or else from another replica; may be stale'
            '--nearest:read from any replica\: cheapest, but may be stale'
            '--at-least:read your write\: return data no older than this revision'
            '--at:read from the key'\''s history, at a time, an age or a revision; under {etcd} also at an etcd revision. Implies --quorum'
            '--default:print this for a key that does not exist, and succeed; a failed read still fails'
            '--raw:print the exact bytes of the values, with no escaping and no trailing newline, also on a terminal'
            '--age-identity:decrypt the values that are encrypted with age, with this identity file'
            '--key-base64:KEY is base64-encoded'
            '--trace:show the latency breakdown of a put, get, delete or add'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'delete') asks=keys offers=(
            '--prefix:delete all keys with this prefix, instead of KEY, and print the count'
            '--yes:proceed where kvctl would refuse or ask'
            '--strong:acknowledge when a quorum (two of three replicas) has the write on disk; linearizable (default)'
            '--fast:acknowledge when the primary has the write on disk; it is replicated asynchronously'
            '--if-present:write only if the key exists; implies --strong'
            '--if-version:compare-and-swap\: write only if the key has this revision or version (term.index), as '\''get --json'\'' prints them; implies --strong'
            '--if-held:write only while the surrounding '\''kvctl lock'\'' is held; keys need the lock'\''s {hash tag}; implies --strong'
            '--print-old:print the value that the key had, of at most 64 KiB; implies --strong'
            '--request-id:idempotency key\: a retry returns the first write'\''s outcome instead of writing again. ID is a UUID, valid for one hour, or TIME\:NAME with any unique NAME, valid until TIME (Unix time in ms, at most 1h ahead); implies --strong'
            '--quiet:print only errors'
            '--key-base64:KEY and PREFIX are base64-encoded'
            '--trace:show the latency breakdown of a put, get, delete or add'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'add') asks=keys offers=(
            '--min:change nothing if the sum would be below N'
            '--max:change nothing if the sum would be above N'
            '--ttl:time to live, if the key does not exist yet'
            '--if-present:write only if the key exists; implies --strong'
            '--if-version:compare-and-swap\: write only if the key has this revision or version (term.index), as '\''get --json'\'' prints them; implies --strong'
            '--if-held:write only while the surrounding '\''kvctl lock'\'' is held; keys need the lock'\''s {hash tag}; implies --strong'
            '--request-id:idempotency key\: a retry returns the first write'\''s outcome instead of writing again. ID is a UUID, valid for one hour, or TIME\:NAME with any unique NAME, valid until TIME (Unix time in ms, at most 1h ahead); implies --strong'
            '--quiet:print only errors'
            '--key-base64:KEY is base64-encoded'
            '--trace:show the latency breakdown of a put, get, delete or add'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'scan') asks=keys offers=(
            '--start:start of the key range (inclusive)'
            '--end:end of the key range (exclusive)'
            '--limit:stop after N records (default\: print all)'
            '--keys-only:print keys without values'
            '--null:print only keys, NUL-terminated, for xargs -0'
            '--count:print only the number of records'
            '--quorum:confirm each read with a majority, so that it depends on no clock'
            '--local:also answer in an outage, from the primary or else from another replica; may be stale'
            '--nearest:read from any replica\: cheapest, but may be stale'
            '--cursor:continue a scan that stopped at its --limit; repeat its other options'
            '--key-base64:PREFIX, --start and --end are base64-encoded'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'batch') offers=(
            '--strong:acknowledge when a quorum (two of three replicas) has the write on disk; linearizable (default)'
            '--fast:acknowledge when the primary has the write on disk; it is replicated asynchronously'
            '--if-present:set "if_present" in each operation that has no condition; implies --strong'
            '--if-held:write only while the surrounding '\''kvctl lock'\'' is held; keys need the lock'\''s {hash tag}; implies --strong'
            '--print-old:set "print_old" in each operation; implies --strong'
            '--request-id:idempotency key\: a retry returns the first write'\''s outcome instead of writing again. ID is a UUID, valid for one hour, or TIME\:NAME with any unique NAME, valid until TIME (Unix time in ms, at most 1h ahead); implies --strong'
            '--per-partition:allow keys from several partitions; the batch is then atomic per partition, each with its own outcome'
            '--quiet:print only errors'
            '--yes:proceed where kvctl would refuse or ask'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'outcome') offers=(
            '--key:a key of the write (required)'
            '--key-base64:KEY is base64-encoded'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'export') asks=keys offers=(
            '--format:kvd is JSON lines (default); env is NAME=VALUE lines for systemd and sh, where NAME is the key without PREFIX'
            '--map-names:write variable names in upper case, with _ for punctuation\: db-host becomes DB_HOST'
            '--key-base64:PREFIX is base64-encoded'
            '--local:do not require a quorum\: partitions without a primary are read from any replica, and may be stale'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'import') offers=(
            '--format:kvd, etcd or consul for records; json, yaml or csv for settings; env or dotenv for NAME=VALUE lines by the rules of systemd or of the dotenv libraries (default\: told by the file'\''s name, and by the fields of JSON)'
            '--prefix:prepend this to every key'
            '--strong:acknowledge when a quorum (two of three replicas) has the write on disk; linearizable (default)'
            '--fast:acknowledge when the primary has the write on disk; it is replicated asynchronously'
            '--if-absent:skip keys that already exist; implies --strong'
            '--allow-empty:let a keys-only export of etcd overwrite existing values with empty ones'
            '--offset:resume an interrupted import at this byte offset'
            '--quiet:print only errors'
            '--plan:only list the keys that would be written and deleted'
            '--diff:show the changed lines of the values even without a terminal'
            '--show-secrets:also show the values that look like secrets'
            '--yes:proceed where kvctl would refuse or ask'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'sync') offers=(
            '--prune:also delete the keys under PREFIX that SOURCE lacks'
            '--exclude:neither store, compare nor prune what matches, such as /drafts/; may be repeated'
            '--tracked:for a directory in a git work tree\: take only the files that git tracks'
            '--strict:also refuse plain secrets and JSON with comments, and let --yes overrule no doubt about SOURCE'
            '--trim:for a directory\: remove the line break from each text file of one line'
            '--plan:only list the keys that would be written and deleted'
            '--check:as --plan, but exit with 10 if anything differs'
            '--diff:show the changed lines of the values even without a terminal'
            '--show-secrets:also show the values that look like secrets'
            '--format:for a file\: env, dotenv, json, yaml or csv, as for import'
            '--message:a note for the history, such as a commit id'
            '--yes:proceed where kvctl would refuse or ask'
            '--wait:wait up to this long until each service reports that it uses the current values'
            '--min:require at least this many services (default 1)'
            '--service:require and count only this service, named by its systemd unit or else its program; may be repeated'
            '--ignore-lost:ignore services that have exited or not reported for 15 s'
            '--undo-on-failure:with --wait\: revert this change if it makes a previously healthy service fail'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'copy') offers=(
            '--only:copy only this key, named without FROM; may be repeated'
            '--overwrite:replace records under TO that differ'
            '--if-absent:skip keys that already exist under TO'
            '--plan:only list the keys that would be written and deleted'
            '--diff:show the changed lines of the values even without a terminal'
            '--show-secrets:also show the values that look like secrets'
            '--yes:proceed where kvctl would refuse or ask'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'edit') asks=keys offers=(
            '--force:do not ask before saving an empty file, broken JSON, or clear text that replaces ciphertext'
            '--diff:show the changed lines of the values even without a terminal'
            '--show-secrets:also show the values that look like secrets'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'history') offers=(
            'show:list who changed a key, when, and to what'
            'list:list the prefixes that have a history'
            'enable:record the changes of the keys with a prefix'
            'disable:end and delete the history of a prefix'
            'purge:delete the past values of keys'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'history show') asks=keys offers=(
            '--prefix:list the changes of all keys with this prefix'
            '--since:only changes after this time or age, such as 14\:30 or 1h'
            '--diff:show the changed lines of each value'
            '--show-secrets:also show the values that look like secrets'
            '--key-base64:KEY or PREFIX is base64-encoded'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'history list') asks=keys offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'history enable') asks=keys offers=(
            '--all:instead of PREFIX\: the history of all changes of all keys'
            '--manual:instead of PREFIX\: the history of changes made with kvctl or the key browser; new clusters have it'
            '--keep:the most changes of one key (default 20)'
            '--for:how long a replaced or deleted value is kept (default 30d; with --manual 7d)'
            '--yes:proceed where kvctl would refuse or ask'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'history disable') asks=keys offers=(
            '--all:instead of PREFIX\: the history of all changes of all keys'
            '--manual:instead of PREFIX\: the history of changes made with kvctl or the key browser; new clusters have it'
            '--yes:proceed where kvctl would refuse or ask'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'history purge') asks=keys offers=(
            '--prefix:purge all keys with this prefix'
            '--yes:proceed where kvctl would refuse or ask'
            '--key-base64:KEY or PREFIX is base64-encoded'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'undo') offers=(
            '--prefix:look only at the keys with this prefix'
            '--by:the command'\''s author, if several have used ID\: a token'\''s name, or @operator'
            '--plan:only list the keys that would be written and deleted'
            '--diff:show the changed lines of the values even without a terminal'
            '--show-secrets:also show the values that look like secrets'
            '--skip-incomplete:leave out the keys that cannot be restored, and exit with 10 then'
            '--yes:proceed where kvctl would refuse or ask'
            '--key-base64:PREFIX is base64-encoded'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'rollback') asks=keys offers=(
            '--prefix:roll back all keys with this prefix; needs --to'
            '--to:a time or an age, such as 14\:31 or 10m; for one key also a revision'
            '--plan:only list the keys that would be written and deleted'
            '--diff:show the changed lines of the values even without a terminal'
            '--show-secrets:also show the values that look like secrets'
            '--skip-incomplete:with --prefix\: skip the keys whose value at that time is unknown, and then exit with 10'
            '--recorded-times:trust the times that '\''history show'\'' lists, although the clocks have jumped or differ'
            '--yes:proceed where kvctl would refuse or ask'
            '--key-base64:KEY or PREFIX is base64-encoded'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'conflicts') offers=(
            'list:list fast writes discarded in conflicts'
            'show:show the discarded and the current value'
            'restore:reapply a discarded write'
            'delete:delete discarded writes for good'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'conflicts list') offers=(
            '--key:list only the conflicts of this key'
            '--key-base64:KEY is base64-encoded'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'conflicts show') offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'conflicts restore') offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'conflicts delete') offers=(
            '--all:delete all conflicts'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'exec') offers=(
            '--env:required\: each key with this prefix becomes a variable, and a later prefix wins; may be repeated'
            '--map-names:write variable names in upper case, with _ for punctuation\: db-host becomes DB_HOST'
            '--allow:accept this reserved name, such as PATH or LD_LIBRARY_PATH; may be repeated'
            '--age-identity:decrypt the values that are encrypted with age, with this identity file'
            '--wait:give up if the cluster is unavailable for this long; 0 tries once (default\: no limit)'
            '--restart-on-change:run CMD as a child, and restart it when the variables have changed'
            '--settle:restart CMD after this long without a change; wait at most 10 times as long (default\: 200ms)'
            '--stop-timeout:the time from SIGTERM to SIGKILL (default 30s)'
            '--fallback:also keep the last good values in this file, for a start in an outage or a halt'
            '--trial:how long CMD must serve to prove its values (default 10s, tripled on the first host)'
            '--check:count CMD as healthy only while this URL answers with 2xx, or this shell command succeeds'
            '--rolling:record whose turn it is in this key (default\: one for the service and its first prefix)'
            '--no-rolling:restart without waiting for a turn'
            '--yes:start CMD even without any variable, or with values that stay encrypted'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'watch') asks=keys offers=(
            '--key:watch only the key that equals PREFIX'
            '--keys-only:leave out the values; CMD reads them as empty'
            '--from:print every change from this revision on (inclusive) instead of the current records, and never skip one. Only for keys under {etcd}. A plain number is an etcd revision'
            '--settle:run CMD after this long without a change; wait at most 10 times as long (default\: 200ms)'
            '--rolling:after a change, run CMD in one instance at a time; this key records whose turn it is'
            '--max-memory:fail if the watched records need more memory than this (default\: 256MiB)'
            '--key-base64:PREFIX is base64-encoded'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'services') asks=keys offers=(
            '--wait:wait up to this long until each service reports that it uses the current values'
            '--min:require at least this many services (default 1)'
            '--service:require and count only this service, named by its systemd unit or else its program; may be repeated'
            '--ignore-lost:ignore services that have exited or not reported for 15 s'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'lock') asks=keys offers=(
            '--ttl:time to live of the lease\: how long the lock outlives a host that has died (default 15s)'
            '--wait:give up after this time, with status 4 if the lock is still held; 0 tries once (default\: no limit)'
            '--value:the value of the lock, which names its holder (default\: host and pid)'
            '--evict:run no command; make the holder stop its command and release the lock at its next renewal'
            '--key-base64:KEY is base64-encoded'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'register') asks=keys offers=(
            '--ttl:time to live of the lease\: how long the records outlive a host that has died (default 15s)'
            '--check:keep the records only while this URL answers with 2xx, or this shell command succeeds'
            '--key-base64:each KEY is base64-encoded'
            '--value-base64:each VALUE is base64-encoded'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'run-once') asks=keys offers=(
            '--every:required\: skip the job for this long after a successful run got the lock; choose less than the job'\''s interval'
            '--ttl:time to live of the lease\: how long the lock outlives a host that has died (default 15s)'
            '--wait:give up after this time, with status 4 if the lock is still held; 0 tries once (default\: no limit)'
            '--key-base64:KEY is base64-encoded'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'cluster') offers=(
            'init:bootstrap a new cluster and print an invitation'
            'join:join the local node to a cluster'
            'invite:print an invitation (join token) for a new node'
            'replace:print an invitation for a replacement node'
            'leave:move a node'\''s replicas away and remove the node'
            'rebalance:redistribute replicas across the nodes'
            'rebuild:rebuild the replicas of all nodes that are down'
            'recover:force recovery after a permanent loss of quorum'
            'acknowledge:clear the report that a node ran on an old copy'
            'rotate-key:rotate the cluster'\''s TLS key'
            'finalize-upgrade:enable the features of the new release'
            'status:show the health of the cluster and its nodes'
            'ring:show where replicas belong, and the primaries per node'
            'members:list the cluster'\''s members'
            'ca:print the CA certificate that verifies the HTTP API'
            'new-secret:print a random secret for cluster.secret_file'
            'secret:print the cluster'\''s secret, for cluster.secret_file'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'cluster init') offers=(
            '--size:number of nodes in the initial cluster (default 3)'
            '--partitions:number of partitions\: a power of two, fixed for the cluster'\''s lifetime (default 20 per node, rounded up to a power of two)'
            '--address:address to advertise to peers and clients; use it if the host has several addresses or a preferred DNS name'
            '--secured:require TLS and client tokens even though the node listens only on loopback'
            '--if-absent:succeed without a change if this node is already in a cluster that matches --partitions and --secured'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'cluster join') offers=(
            '--address:address to advertise to peers and clients; use it if the host has several addresses or a preferred DNS name'
            '--detach:return without waiting for data to be rebalanced to this node'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'cluster invite') offers=(
            '--plan:dry run\: show how much data would move, and change nothing'
            '--zone:with --plan\: the node.zone that the new node will have'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'cluster replace') asks=nodes offers=(
            '--plan:dry run\: show how much data would move, and change nothing'
            '--zone:with --plan\: the node.zone that the new node will have'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'cluster leave') asks=nodes offers=(
            '--plan:dry run\: show how much data would move, and change nothing'
            '--detach:return at once, without waiting for the operation to finish'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'cluster rebalance') offers=(
            '--plan:dry run\: show how much data would move, and change nothing'
            '--detach:return at once, without waiting for the operation to finish'
            '--weight:set a node'\''s relative share of the data, from 1 to 64 (default 1); may be repeated'
            '--zone:set a node'\''s zone, or remove it with NODE=; may be repeated'
            '--prefer-zone:keep the primaries in the first of these zones that is healthy'
            '--no-prefer-zone:spread the primaries over all zones again'
            '--regroup:form teams of three nodes that share their partitions'
            '--yes:proceed where kvctl would refuse or ask'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'cluster rebuild') offers=(
            '--plan:dry run\: show how much data would move, and change nothing'
            '--detach:return at once, without waiting for the operation to finish'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'cluster recover') offers=(
            '--lost:a member whose data is permanently lost; it must be shut down; may be repeated'
            '--plan:dry run\: show which replica each partition would recover from, and change nothing'
            '--yes:skip the confirmation prompt; required when standard input is not a terminal'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'cluster acknowledge') offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'cluster rotate-key') offers=(
            '--finish:retire the old key, once all clients have new connection strings'
            '--force:with --finish\: proceed even if clients still use old connection strings; tokens that were not rotated are revoked'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'cluster finalize-upgrade') offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'cluster status') offers=(
            '--watch:refresh every second; press q to quit'
            '--wait:wait up to this long for the cluster to be healthy, also while the node starts or waits for its cluster'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'cluster ring') offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'cluster members') offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'cluster ca') offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'cluster new-secret') offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'cluster secret') offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'op') offers=(
            'list:list running and recent cluster operations'
            'show:show an operation'\''s progress and what blocks it'
            'wait:wait until an operation finishes'
            'cancel:cancel a running operation'
            'pause:pause replica moves, for example for maintenance'
            'resume:resume replica moves'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'op list') offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'op show') offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'op wait') offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'op cancel') offers=(
            '--plan:dry run\: show how much data would move, and change nothing'
            '--detach:return at once, without waiting for the operation to finish'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'op pause') offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'op resume') offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'node') offers=(
            'safe-to-stop:check whether quorum survives stopping the nodes'
            'safe-to-wipe:check whether the nodes'\'' data is safe to delete'
            'drain:move a node'\''s primaries to other nodes'
            'admit:force the local node to use its cloned data'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'node safe-to-stop') asks=nodes offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'node safe-to-wipe') asks=nodes offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'node drain') asks=nodes offers=(
            '--undo:end the drain, so that the node can be a primary again'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'node admit') offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'snapshot') offers=(
            'save:back up the running cluster to a snapshot file'
            'info:show a snapshot file'\''s metadata'
            'verify:verify a snapshot and its increments'
            'restore:load a snapshot into a running cluster'
            'export:print a snapshot'\''s records as JSON lines'
            'drill:test a snapshot by restoring it into a temporary cluster'
            'list:list the restore points in a directory'
            'copy:copy new backups to a remote with rclone'
            'auto:save a restore point if it is this member'\''s turn'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'snapshot save') offers=(
            '--keep:after saving, delete all but the N newest snapshots in the directory'
            '--incremental:save only the changes since the newest backup in the directory'
            '--strict:fail rather than save the partitions at different moments'
            '--no-pause:do not pause writes; the partitions are then saved at different moments'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'snapshot info') offers=(
            '--at:in a directory, the newest restore point up to this time\: 2026-12-28T14\:31Z, 15\:31 (local), 10m (ago) or latest'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'snapshot verify') offers=(
            '--at:in a directory, the newest restore point up to this time\: 2026-12-28T14\:31Z, 15\:31 (local), 10m (ago) or latest'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'snapshot restore') offers=(
            '--at:in a directory, the newest restore point up to this time\: 2026-12-28T14\:31Z, 15\:31 (local), 10m (ago) or latest'
            '--merge:restore into a cluster that has data\: add the missing keys, and keep the existing ones'
            '--tokens:with --merge\: also add the missing tokens, except those that this cluster has revoked'
            '--only-token:restore only this token, unless this cluster has revoked it, and no keys'
            '--key:restore only this key; needs --merge or --overwrite'
            '--prefix:restore only keys with this prefix; needs --merge or --overwrite'
            '--overwrite:with --key or --prefix\: also replace changed records, and delete those that the snapshot lacks'
            '--plan:only list the keys that would be written and deleted'
            '--diff:show the changed lines of the values even without a terminal'
            '--show-secrets:also show the values that look like secrets'
            '--yes:proceed where kvctl would refuse or ask'
            '--key-base64:KEY or PREFIX is base64-encoded'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'snapshot export') offers=(
            '--at:in a directory, the newest restore point up to this time\: 2026-12-28T14\:31Z, 15\:31 (local), 10m (ago) or latest'
            '--key-base64:PREFIX is base64-encoded'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'snapshot drill') offers=(
            '--at:in a directory, the newest restore point up to this time\: 2026-12-28T14\:31Z, 15\:31 (local), 10m (ago) or latest'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'snapshot list') offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'snapshot copy') offers=(
            '--keep:delete all but the N newest snapshots in REMOTE, unless DIR has them'
            '--track:record in DIR what was copied, so that the node reports the copy'\''s age, and later runs send fewer requests'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'snapshot auto') offers=(
            '--keep:keep N of its snapshots, with increments; default 7'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'token') offers=(
            'create:create a token and print its connection string'
            'derive:print a token'\''s connection string without a cluster'
            'list:list tokens with their roles and connections'
            'update:change the role or the prefixes of a token'
            'rotate:issue a new secret for a token'
            'revoke:revoke a token and close its connections'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'token create') offers=(
            '--role:monitor (status only), read, write (default), or backup (read, and save snapshots)'
            '--prefix:restrict the token to keys with this prefix; may be repeated'
            '--read-prefix:let the token only read keys with this prefix; may be repeated'
            '--all-keys:let the role apply to every key'
            '--expires:expire the token after this duration'
            '--secret-file:derive the token'\''s secret from NAME and this file, such as the output of '\''kvctl cluster new-secret'\'', instead of choosing it randomly'
            '--if-absent:succeed without a change if the token exists with these rights'
            '--yes:proceed where kvctl would refuse or ask'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'token derive') offers=(
            '--members:the nodes as HOST\:PORT, or as HOST for port 7400, separated by commas'
            '--cluster-secret:the file with the cluster'\''s secret'
            '--secret-file:the file that '\''kvctl token create --secret-file'\'' gets'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'token list') offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'token update') offers=(
            '--role:monitor (status only), read, write, or backup (read, and save snapshots)'
            '--prefix:restrict the token to keys with this prefix; may be repeated'
            '--read-prefix:let the token only read keys with this prefix; may be repeated'
            '--add-prefix:add a prefix, and keep the others; may be repeated'
            '--add-read-prefix:add a read prefix, and keep the others; may be repeated'
            '--no-read-prefix:remove all read prefixes'
            '--all-keys:remove all prefixes, so that the role applies to every key'
            '--yes:proceed where kvctl would refuse or ask'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'token rotate') offers=(
            '--expires:expire the token after this duration, instead of at its present date'
            '--finish:retire the old secret, once all clients have the new connection string'
            '--force:with --finish\: proceed even if clients still use the old secret; without --finish\: reissue the new connection string if you lost it'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'token revoke') offers=(
            '--if-present:succeed without a change if there is no such token'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'explain') asks=keys offers=(
            '--key-base64:KEY is base64-encoded'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'top') offers=(
            '--by:node (default), token for the busiest clients, or key for the busiest keys'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'du') asks=keys offers=(
            '--limit:list the N largest folders (default\: 20)'
            '--separator:what ends the name of a folder, such as \: (default\: /)'
            '--key-base64:PREFIX is base64-encoded'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'leases') asks=keys offers=(
            '--owner:only the leases that this token has granted'
            '--revoke:revoke these leases, which deletes their keys; needs PREFIX or --owner'
            '--force:with --revoke\: also revoke locks, although their holders may still run'
            '--key-base64:PREFIX is base64-encoded'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'doctor') offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'check') offers=(
            '--snapshot-age:warn if the newest full snapshot is older than this, or missing'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'bench') offers=(
            '--clients:number of clients (default 16)'
            '--depth:requests in flight per client (default 1)'
            '--connections:connections per node, shared by the clients (default 1)'
            '--rate:open-loop load\: start N operations per second, and measure latency from each scheduled start'
            '--ops:stop after N operations'
            '--duration:stop after this time (default 10s)'
            '--mix:relative weights of the operations (default get=95,put=5)'
            '--keys:number of distinct keys (default 100000)'
            '--value-size:value size in bytes (default 256)'
            '--strong:acknowledge when a quorum (two of three replicas) has the write on disk; linearizable (default)'
            '--fast:acknowledge when the primary has the write on disk; it is replicated asynchronously'
            '--quorum:confirm each read with a majority, so that it depends on no clock'
            '--local:also answer in an outage, from the primary or else from another replica; may be stale'
            '--nearest:read from any replica\: cheapest, but may be stale'
            '--zipf:Zipf exponent of the key distribution; 0 is uniform (default 0)'
            '--no-fill:do not preload the keys; gets may then miss'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'repair') asks=nodes offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'gc') offers=(
            'why:show what blocks garbage collection of tombstones'
            'forget:stop keeping tombstones for a removed node'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'gc why') asks=keys offers=(
            '--key-base64:KEY is base64-encoded'
            '--partition:check only this partition'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'gc forget') offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'help') offers=(
            'add'
            'batch'
            'bench'
            'check'
            'cluster'
            'completion'
            'conflicts'
            'copy'
            'delete'
            'doctor'
            'du'
            'edit'
            'exec'
            'explain'
            'export'
            'gc'
            'get'
            'help'
            'history'
            'import'
            'leases'
            'lock'
            'node'
            'op'
            'outcome'
            'put'
            'register'
            'repair'
            'rollback'
            'run-once'
            'scan'
            'schema'
            'services'
            'snapshot'
            'sync'
            'token'
            'top'
            'undo'
            'version'
            'watch'
            '--man:print the whole help as a man page\: kvctl help --man | man -l -'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'version') offers=(
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'schema') offers=(
            'kvd.accept/1'
            'kvd.activity/1'
            'kvd.bench/1'
            'kvd.ca/1'
            'kvd.change/1'
            'kvd.changes/1'
            'kvd.command/1'
            'kvd.conflict/1'
            'kvd.connect/1'
            'kvd.count/1'
            'kvd.delete/1'
            'kvd.deleted/1'
            'kvd.deploy/1'
            'kvd.doctor/1'
            'kvd.drain/1'
            'kvd.error/1'
            'kvd.event/1'
            'kvd.explain/1'
            'kvd.gc/1'
            'kvd.history-policies/1'
            'kvd.import/1'
            'kvd.init/1'
            'kvd.key-change/1'
            'kvd.key-plan/1'
            'kvd.key/1'
            'kvd.lease/1'
            'kvd.members/1'
            'kvd.op/1'
            'kvd.overview/1'
            'kvd.prefix-restore/1'
            'kvd.prefix/1'
            'kvd.progress/1'
            'kvd.read/1'
            'kvd.record/1'
            'kvd.recover/1'
            'kvd.repair/1'
            'kvd.restore/1'
            'kvd.ring/1'
            'kvd.scan/1'
            'kvd.secret/1'
            'kvd.services/1'
            'kvd.sizes/1'
            'kvd.snapshot-chain/1'
            'kvd.snapshot-copy/1'
            'kvd.snapshot/1'
            'kvd.status/1'
            'kvd.stop/1'
            'kvd.token/1'
            'kvd.top/1'
            'kvd.undo-plan/1'
            'kvd.version/1'
            'kvd.whoami/1'
            'kvd.write/1'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
        'completion') offers=(
            'bash'
            'fish'
            'zsh'
            '--help:show help'
            '--endpoints:addresses of any nodes, or the path of a Unix socket (default\: the local node). KVCTL_ENDPOINTS sets it too, and also accepts a kvd\:// connection string. Local commands, such as cluster init, need a socket'
            '--token-file:a file with a connection string (env KVCTL_TOKEN_FILE; in a systemd unit, the credential named kvd)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, also enforced by the servers (default 5s)'
            '--consistency:defaults for writes and reads. fast\: --fast and --local; strong\: --strong and --quorum; unset\: --strong, and reads that are never stale (env KVCTL_CONSISTENCY)'
            '--no-color:disable coloured output (env NO_COLOR)'
            ) ;;
    esac
    _describe 'kvctl' offers
    if [[ -n $asks && $PREFIX != -* ]]; then compadd -- ${(f)"$(_kvctl_ask $asks "$PREFIX")"}; fi
}
if [ "$funcstack[1]" = "_kvctl" ]; then _kvctl "$@"; else compdef _kvctl kvctl; fi
