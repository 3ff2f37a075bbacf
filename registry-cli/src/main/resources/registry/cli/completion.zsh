#compdef registry consul
# Zsh completion for registry. To enable it, add this line to ~/.zshrc after compinit:
#   source <(registry completion zsh)
_registry() {
    local -a candidates
    candidates=(${(f)"$(${~words[1]} completion -suggest -- "${(@Q)words[2,CURRENT-1]}" "${(Q)PREFIX}" 2>/dev/null)"})
    if (( ! $#candidates )); then
        compset -P '-*='
        _files
        return
    fi
    # Do not append a space to a key prefix, so that completion can continue after the slash.
    compadd -S '' -- ${(M)candidates:#*/}
    compadd -- ${candidates:#*/}
    return 0
}

# The file is either autoloaded from $fpath as the function itself, or sourced.
if [[ $funcstack[1] == _registry ]]; then
    _registry
else
    compdef _registry registry consul
fi
