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
            'put'|'get'|'delete'|'scan'|'batch'|'outcome'|'export'|'import'|'conflicts'|'conflicts list'|'conflicts show'|'conflicts restore'|'cluster'|'cluster init'|'cluster join'|'cluster invite'|'cluster replace'|'cluster leave'|'cluster rebalance'|'cluster recover'|'cluster acknowledge'|'cluster rotate-key'|'cluster finalize-upgrade'|'cluster status'|'cluster ring'|'cluster members'|'op'|'op list'|'op show'|'op wait'|'op cancel'|'op pause'|'op resume'|'node'|'node safe-to-stop'|'node safe-to-wipe'|'node drain'|'node admit'|'repair'|'gc'|'gc why'|'gc forget'|'snapshot'|'snapshot save'|'snapshot info'|'snapshot verify'|'snapshot restore'|'token'|'token create'|'token list'|'token rotate'|'token revoke'|'explain'|'top'|'doctor'|'check'|'bench'|'help'|'version'|'schema'|'completion')
                place="${place:+$place }$word" ;;
        esac
    done
    case "${words[CURRENT-1]}" in
        --endpoints) return ;;
        --timeout) return ;;
        --consistency) compadd -- fast strong; return ;;
        --value) return ;;
        --ttl) return ;;
        --if-version) return ;;
        --request-id) return ;;
        --at-least) return ;;
        --prefix) compadd -- ${(f)"$(_kvctl_ask keys "$PREFIX")"}; return ;;
        --start) compadd -- ${(f)"$(_kvctl_ask keys "$PREFIX")"}; return ;;
        --end) compadd -- ${(f)"$(_kvctl_ask keys "$PREFIX")"}; return ;;
        --limit) return ;;
        --cursor) return ;;
        --key) compadd -- ${(f)"$(_kvctl_ask keys "$PREFIX")"}; return ;;
        --format) compadd -- consul etcd kvd; return ;;
        --offset) return ;;
        --size) return ;;
        --partitions) return ;;
        --address) return ;;
        --weight) return ;;
        --lost) compadd -- ${(f)"$(_kvctl_ask nodes "$PREFIX")"}; return ;;
        --partition) return ;;
        --keep) return ;;
        --role) compadd -- monitor read write; return ;;
        --expires) return ;;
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
    esac
    case "$place" in
        '') offers=(
            'put:store a value'
            'get:read values'
            'delete:delete keys; deleting an absent key succeeds'
            'scan:print records in key order'
            'batch:put and delete several keys at once, all or nothing'
            'outcome:see what became of a write, and end it if it has not taken effect'
            'export:print records as JSON lines'
            'import:write records from JSON, also that of etcd and Consul'
            'conflicts:see writes that lost against others, and bring them back'
            'cluster:form the cluster and see how it is'
            'op:see how changes of the cluster go on, cancel or pause them'
            'node:prepare a node for maintenance'
            'repair:compare all copies of the data now, and replace damaged ones'
            'gc:see what keeps the space of deleted records'
            'snapshot:save all data into a file, and bring it back'
            'token:say who may read and write'
            'explain:show which nodes hold a key, and what each of them has'
            'top:watch what the nodes do'
            'doctor:look for what will do harm\: on this host, and in the cluster'
            'check:a plugin for Nagios, Icinga and the like'
            'bench:generate load and measure it'
            'help:explain a command'
            'version:show the version of this build'
            'schema:show the JSON Schema of a document that --json prints'
            'completion:print a completion script for a shell'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            '--trace:show where the time of a put, get or delete went'
            ) ;;
        'put') asks=keys offers=(
            '--value:instead of VALUE\: exactly this text, whatever it begins with'
            '--strong:answer when two of three replicas have it on disk; linearizable (the default)'
            '--fast:answer when the primary has it on disk'
            '--ttl:the record expires after this time'
            '--if-absent:only if there is no record; implies --strong'
            '--if-version:only if the record has this revision or version; implies --strong'
            '--request-id:an id TIME\:NAME; until TIME (ms since 1970, at most an hour ahead), a repeated write is not done twice, but says what became of the first; implies --strong'
            '--key-base64:KEY is in base64'
            '--value-base64:VALUE, or what is read, is in base64'
            '--trace:show where the time of a put, get or delete went'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'get') asks=keys offers=(
            '--quorum:reflect every acknowledged strong write; linearizable'
            '--local:ask the primary, or another replica if the primary cannot be reached (the default)'
            '--nearest:ask any replica\: the cheapest read; may be old'
            '--at-least:see at least the write that returned this revision'
            '--raw:print exactly the bytes of the values, without line feeds, also on a terminal'
            '--key-base64:every KEY is in base64'
            '--trace:show where the time of a put, get or delete went'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'delete') asks=keys offers=(
            '--prefix:instead of KEY\: all keys that begin with this; prints how many there were'
            '--strong:answer when two of three replicas have it on disk; linearizable (the default)'
            '--fast:answer when the primary has it on disk'
            '--if-version:only if the record has this revision or version; implies --strong'
            '--request-id:an id TIME\:NAME; until TIME (ms since 1970, at most an hour ahead), a repeated write is not done twice, but says what became of the first; implies --strong'
            '--key-base64:every KEY, or PREFIX, is in base64'
            '--trace:show where the time of a put, get or delete went'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'scan') asks=keys offers=(
            '--start:begin with this key'
            '--end:end before this key'
            '--limit:stop after N records (default\: print all)'
            '--keys-only:print no values'
            '--null:print only keys, each ended by the byte NUL, for xargs -0'
            '--count:print only how many records there are'
            '--quorum:reflect every acknowledged strong write; linearizable'
            '--local:ask the primary, or another replica if the primary cannot be reached (the default)'
            '--nearest:ask any replica\: the cheapest read; may be old'
            '--cursor:continue a scan that stopped at its --limit; repeat its other options'
            '--key-base64:PREFIX, --start and --end are in base64'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'batch') offers=(
            '--strong:answer when two of three replicas have it on disk; linearizable (the default)'
            '--fast:answer when the primary has it on disk'
            '--request-id:an id TIME\:NAME; until TIME (ms since 1970, at most an hour ahead), a repeated write is not done twice, but says what became of the first; implies --strong'
            '--per-partition:allow keys of several partitions; each partition is atomic and has its own outcome'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'outcome') offers=(
            '--key:a key that the write was about'
            '--key-base64:KEY is in base64'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'export') asks=keys offers=(
            '--key-base64:PREFIX is in base64'
            '--local:needs no majority\: where there is no primary, any replica answers, and may be old'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'import') offers=(
            '--format:who wrote the input (default\: recognise it by its fields)'
            '--prefix:put this before every key'
            '--strong:answer when two of three replicas have it on disk; linearizable (the default)'
            '--fast:answer when the primary has it on disk'
            '--if-absent:only keys that have no record; implies --strong'
            '--offset:begin there\: continues an import that stopped'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'conflicts') offers=(
            'list:list writes that lost against others'
            'show:show what lost, and what the key has now'
            'restore:write what lost again, unless the key has changed since'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'conflicts list') offers=(
            '--key:only those of this key'
            '--key-base64:KEY is in base64'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'conflicts show') offers=(
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'conflicts restore') offers=(
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'cluster') offers=(
            'init:found a cluster\: prints the line with which other nodes join'
            'join:join a cluster with an invitation'
            'invite:print the line with which another node joins the cluster'
            'replace:print the line with which a new node replaces a member'
            'leave:move the data off a node, and take it out'
            'rebalance:spread the data over the nodes again'
            'recover:go on with what is left when most copies are lost'
            'acknowledge:end the report that a node ran on an old copy'
            'rotate-key:give the cluster another key, and end the old one'
            'finalize-upgrade:keep the new release, and use all that is new'
            'status:show the health of the cluster'
            'ring:show what each node holds and leads'
            'members:list the members of the cluster'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'cluster init') offers=(
            '--size:with how many nodes the cluster begins (default 3)'
            '--partitions:number of partitions, which can never change\: a power of two (default 20 per node, rounded up)'
            '--address:where the other nodes and the clients reach this node, if the host has several addresses or a better name'
            '--secured:encrypt, and ask clients for tokens, although only this host reaches the nodes'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'cluster join') offers=(
            '--address:where the other nodes and the clients reach this node, if the host has several addresses or a better name'
            '--detach:do not wait until the node has its share of the data'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'cluster invite') offers=(
            '--plan:only show what would be copied; change nothing'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'cluster replace') asks=nodes offers=(
            '--plan:only show what would be copied; change nothing'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'cluster leave') asks=nodes offers=(
            '--plan:only show what would be copied; change nothing'
            '--detach:do not wait for the end'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'cluster rebalance') offers=(
            '--plan:only show what would be copied; change nothing'
            '--detach:do not wait for the end'
            '--weight:give a node another share of the data, compared with the others (default 1); may be repeated'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'cluster recover') offers=(
            '--lost:a member whose data is lost for good; it must be off; may be repeated'
            '--plan:only show what would go on from where; change nothing'
            '--yes:do not ask\: for scripts, because without a terminal nobody can be asked'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'cluster acknowledge') offers=(
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'cluster rotate-key') offers=(
            '--finish:end the key before\: all clients have new lines'
            '--force:also if clients are still connected with old lines; tokens without a new one are revoked'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'cluster finalize-upgrade') offers=(
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'cluster status') offers=(
            '--watch:repeat every second, until you type q'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'cluster ring') offers=(
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'cluster members') offers=(
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'op') offers=(
            'list:list changes of the cluster, the open ones and the last'
            'show:show how far an operation is, and what it waits for'
            'wait:wait for the end of an operation'
            'cancel:end an operation before it is done'
            'pause:let no more data move, while you work on the cluster'
            'resume:let data move again'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'op list') offers=(
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'op show') offers=(
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'op wait') offers=(
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'op cancel') offers=(
            '--plan:only show what would be copied; change nothing'
            '--detach:do not wait for the end'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'op pause') offers=(
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'op resume') offers=(
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'node') offers=(
            'safe-to-stop:check whether nodes may stop now; status 0 or 5'
            'safe-to-wipe:check whether their data may be deleted; status 0 or 5'
            'drain:let other nodes take over what a node leads'
            'admit:let this host'\''s node vote on a cloned directory'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'node safe-to-stop') asks=nodes offers=(
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'node safe-to-wipe') asks=nodes offers=(
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'node drain') asks=nodes offers=(
            '--undo:let it lead again'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'node admit') offers=(
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'repair') asks=nodes offers=(
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'gc') offers=(
            'why:show what keeps the space of deleted records'
            'forget:stop waiting for a removed node that never returns'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'gc why') asks=keys offers=(
            '--key-base64:KEY is in base64'
            '--partition:only this partition'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'gc forget') offers=(
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'snapshot') offers=(
            'save:save all data of the running cluster'
            'info:show what a snapshot holds'
            'verify:check every byte of a snapshot'
            'restore:write a snapshot into a cluster of any size'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'snapshot save') offers=(
            '--keep:then delete all but the N newest snapshots of the directory'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'snapshot info') offers=(
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'snapshot verify') offers=(
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'snapshot restore') offers=(
            '--merge:the cluster may hold data\: add what is missing, and change nothing else'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'token') offers=(
            'create:let a client in\: prints all that it needs, in one line'
            'list:see who may read and write'
            'rotate:give a client another line, and end the old one'
            'revoke:let a client in no more'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'token create') offers=(
            '--role:monitor, read or write\: each allows what those before it allow, too (default write)'
            '--prefix:it allows only keys that begin with this; may be repeated'
            '--expires:it ends after this time'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'token list') offers=(
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'token rotate') offers=(
            '--finish:end the line before\: all clients have the new one'
            '--force:also if clients are still connected with it; without --finish\: replace a second line that is lost'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'token revoke') offers=(
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'explain') asks=keys offers=(
            '--key-base64:KEY is in base64'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'top') offers=(
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'doctor') offers=(
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'check') offers=(
            '--snapshot-age:warn when the newest nightly snapshot is older, or when there is none'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'bench') offers=(
            '--clients:number of clients (default 16)'
            '--depth:requests in flight per client (default 1)'
            '--connections:connections to each node, which the clients share (default 1)'
            '--rate:begin N operations per second, however long they take, and count the latency from when each was due'
            '--ops:stop after N operations'
            '--duration:stop after this time (default 10s)'
            '--mix:which operations, by weight (default get=95,put=5)'
            '--keys:how many different keys (default 100000)'
            '--value-size:bytes of each value (default 256)'
            '--strong:answer when two of three replicas have it on disk; linearizable (the default)'
            '--fast:answer when the primary has it on disk'
            '--quorum:reflect every acknowledged strong write; linearizable'
            '--local:ask the primary, or another replica if the primary cannot be reached (the default)'
            '--nearest:ask any replica\: the cheapest read; may be old'
            '--zipf:skew of the keys, as the exponent of a Zipf distribution; 0 is uniform (default 0)'
            '--no-fill:do not store the keys first; gets may then find nothing'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'help') offers=(
            'batch'
            'bench'
            'check'
            'cluster'
            'completion'
            'conflicts'
            'delete'
            'doctor'
            'explain'
            'export'
            'gc'
            'get'
            'help'
            'import'
            'node'
            'op'
            'outcome'
            'put'
            'repair'
            'scan'
            'schema'
            'snapshot'
            'token'
            'top'
            'version'
            '--man:everything, as a manual page\: kvctl help --man | man -l -'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'version') offers=(
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'schema') offers=(
            'kvd.accept/1'
            'kvd.bench/1'
            'kvd.change/1'
            'kvd.conflict/1'
            'kvd.count/1'
            'kvd.delete/1'
            'kvd.doctor/1'
            'kvd.drain/1'
            'kvd.error/1'
            'kvd.explain/1'
            'kvd.gc/1'
            'kvd.import/1'
            'kvd.init/1'
            'kvd.key/1'
            'kvd.members/1'
            'kvd.op/1'
            'kvd.overview/1'
            'kvd.progress/1'
            'kvd.read/1'
            'kvd.record/1'
            'kvd.recover/1'
            'kvd.repair/1'
            'kvd.restore/1'
            'kvd.ring/1'
            'kvd.scan/1'
            'kvd.snapshot/1'
            'kvd.status/1'
            'kvd.stop/1'
            'kvd.token/1'
            'kvd.top/1'
            'kvd.version/1'
            'kvd.write/1'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
        'completion') offers=(
            'bash'
            'fish'
            'zsh'
            '--help:show help'
            '--endpoints:nodes to ask, any will do; or the path of a local socket (or KVCTL_ENDPOINTS, which also takes a kvd\:// line; default\: the node on this host)'
            '--json:print JSON documents, one per line (see '\''kvctl schema'\'')'
            '--timeout:deadline of each request, carried to the servers (default 5s)'
            '--consistency:with fast, writes are fast; with strong, reads are quorum reads (or KVCTL_CONSISTENCY)'
            '--no-color:no colours on a terminal (or NO_COLOR)'
            ) ;;
    esac
    _describe 'kvctl' offers
    if [[ -n $asks && $PREFIX != -* ]]; then compadd -- ${(f)"$(_kvctl_ask $asks "$PREFIX")"}; fi
}
if [ "$funcstack[1]" = "_kvctl" ]; then _kvctl "$@"; else compdef _kvctl kvctl; fi
