# Bash completion for registry. To enable it, add this line to ~/.bashrc:
#   source <(registry completion bash)
_registry() {
    local line=${COMP_LINE:0:COMP_POINT} words current prefix candidate
    # COMP_WORDS is also split at = and :, so split the line again. The appended "_" preserves an empty last word.
    # shellcheck disable=SC2162 # Backslash escapes must be processed.
    IFS=$' \t' read -a words <<<"${line}_"
    current=${words[-1]%_}
    words[-1]=$current
    # Readline replaces only the text after the last = or : of the word.
    prefix=${current%"${current##*[=:]}"}
    COMPREPLY=()
    while IFS= read -r candidate; do
        [[ $candidate != */ ]] || compopt -o nospace
        candidate=${candidate#"$prefix"}
        # Names are untrusted, so quote them and never pass them to compgen, which would expand them.
        [[ -z $candidate ]] || printf -v candidate %q "$candidate"
        COMPREPLY+=("$candidate")
    done < <("${words[0]/#\~/$HOME}" completion -suggest -- "${words[@]:1}" 2>/dev/null)
}
complete -o default -F _registry registry consul
