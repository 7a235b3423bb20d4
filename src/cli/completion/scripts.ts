/**
 * Shell scripts that pass the words of the command line to `agent __complete`, which prints one candidate on each line.
 */
import { lookupTable } from "#lib/base/index.ts";

export const fileCompletionMarker = ":files";

export const completionScripts = lookupTable<string>({
  bash: `# agent completion for bash; load it with: source <(agent completion bash)
_agent() {
  local IFS=$'\\n'
  local found=($("\${COMP_WORDS[0]}" __complete -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null))
  COMPREPLY=()
  if [[ "\${found[0]}" == "${fileCompletionMarker}" ]]; then
    compopt -o default
    return
  fi
  COMPREPLY=("\${found[@]}")
  if [[ \${#COMPREPLY[@]} -eq 1 && ( "\${COMPREPLY[0]}" == */ || "\${COMPREPLY[0]}" == *= ) ]]; then
    compopt -o nospace
  fi
}
complete -F _agent agent
`,
  zsh: `#compdef agent
# agent completion for zsh; put it into a directory of $fpath as _agent
_agent() {
  local -a found
  found=("\${(@f)$("\${words[1]}" __complete -- "\${(@)words[2,CURRENT]}" 2>/dev/null)}")
  if [[ "\${found[1]}" == "${fileCompletionMarker}" ]]; then
    _files
  elif [[ \${#found} -eq 1 && "\${found[1]}" == */ ]]; then
    compadd -S '' -- "\${found[@]}"
  elif [[ -n "\${found[1]}" ]]; then
    compadd -- "\${found[@]}"
  fi
}
if [[ "\${funcstack[1]}" == "_agent" ]]; then _agent "$@"; else compdef _agent agent; fi
`,
  fish: `# agent completion for fish; put it into ~/.config/fish/completions/agent.fish
function __agent_complete
  set -l words (commandline -opc)
  set -l found ($words[1] __complete -- $words[2..-1] (commandline -ct) 2>/dev/null)
  if test "$found[1]" = "${fileCompletionMarker}"
    __fish_complete_path (commandline -ct)
  else
    printf '%s\\n' $found
  end
end
complete -c agent -f -a '(__agent_complete)'
`,
});
