namespace KvStore.Daemon.Ctl.Framework.Completion;

/// <summary>The scripts with which shells ask for <see cref="Offers"/>. Without an offer, they offer files.</summary>
internal static class CompletionScripts
{
    public const string Bash = $$"""
        # bash completion for kvctl, written by `kvctl completion bash`.
        # For this shell: source <(kvctl completion bash)
        _kvctl() {
            local line=${COMP_LINE:0:COMP_POINT} words offers word
            local typed=${line##*[[:space:]]}
            # bash replaces only what follows the last character that breaks words, such as a colon.
            local kept=${typed%"${typed##*["$COMP_WORDBREAKS"]}"}
            read -ra words <<< "${line%"$typed"}"
            offers=$(kvctl {{Offers.Verb}} -- "${words[@]:1}" "$typed" 2> /dev/null)
            if (( $? == 3 )); then offers=$(compgen -c -- "$typed"); fi
            COMPREPLY=()
            while IFS=$'\t' read -r word _; do
                if [[ -n $word ]]; then COMPREPLY+=("${word#"$kept"}"); fi
            done <<< "$offers"
        }
        complete -o default -F _kvctl kvctl

        """;

    public const string Zsh = $$"""
        #compdef kvctl
        # zsh completion for kvctl, written by `kvctl completion zsh`.
        # For every shell: save it as _kvctl in a directory of $fpath.
        _kvctl() {
            local -a offers
            offers=(${(f)"$(kvctl {{Offers.Verb}} -- "${(@)words[2,CURRENT-1]}" "$PREFIX" 2> /dev/null)"})
            if (( $? == 3 )); then _command_names -e; return; fi
            # _describe splits at the first colon that is not escaped.
            offers=("${(@)${(@)offers//:/\\:}/$'\t'/:}")
            if (( $#offers )); then _describe kvctl offers; else _files; fi
        }
        if [ "$funcstack[1]" = "_kvctl" ]; then _kvctl "$@"; else compdef _kvctl kvctl; fi

        """;

    public const string Fish = $$"""
        # fish completion for kvctl, written by `kvctl completion fish`.
        # For this shell: kvctl completion fish | source
        function __kvctl_offers
            set -l typed (commandline -ct)
            set -l offers (kvctl {{Offers.Verb}} -- (commandline -opc)[2..-1] "$typed" 2> /dev/null)
            if test $status = 3
                __fish_complete_command
            else if set -q offers[1]
                printf '%s\n' $offers
            else
                __fish_complete_path "$typed"
            end
        end
        complete -c kvctl -f -a '(__kvctl_offers)'

        """;
}
