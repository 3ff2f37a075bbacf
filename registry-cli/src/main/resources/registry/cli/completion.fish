# Fish completion for registry. To enable it, add this line to ~/.config/fish/config.fish:
#   registry completion fish | source
function __registry_complete
    set -l words (commandline --current-process --cut-at-cursor --tokenize)
    set -l current (commandline --current-token --cut-at-cursor | string unescape)
    set -l candidates ($words[1] completion -suggest -- $words[2..] "$current" 2>/dev/null)
    if set -q candidates[1]
        printf '%s\n' $candidates
    else
        __fish_complete_path "$current"
    end
end

complete --command registry --no-files --arguments '(__registry_complete)'
complete --command consul --no-files --arguments '(__registry_complete)'
