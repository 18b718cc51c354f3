/** The completion script of each shell. They call `holdfast complete`, and only display its suggestions. */

/** The completion script for bash, which cannot show descriptions. */
const bash = `# bash completion of holdfast: source <(holdfast completion bash)
_holdfast() {
  local program="\${COMP_WORDS[0]/#\\~/$HOME}" fragment="\${COMP_WORDS[COMP_CWORD]}" word line
  local -a words=() lines=()
  # readline takes words apart at = and :, which are part of ours
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD}"; do
    if [[ \${#words[@]} -gt 0 && ( "$word" == [=:]* || "\${words[-1]}" == *[=:] ) ]]; then
      words[-1]+="$word"
    else
      words+=("$word")
    fi
  done
  [[ "$fragment" == [=:]* ]] && fragment=""
  local settled="\${words[-1]%"$fragment"}"
  mapfile -t lines < <("$program" complete -- "\${words[@]}" 2>/dev/null </dev/null)
  COMPREPLY=()
  case "\${lines[0]}" in
    files)
      compopt -o filenames 2>/dev/null
      mapfile -t COMPREPLY < <(compgen -f -- "$fragment")
      ;;
    directories)
      compopt -o filenames 2>/dev/null
      mapfile -t COMPREPLY < <(compgen -d -- "$fragment")
      ;;
    *)
      for line in "\${lines[@]:1}"; do
        word="\${line%%$'\\t'*}"
        COMPREPLY+=("\${word#"$settled"}")
        [[ "$word" == *= ]] && compopt -o nospace 2>/dev/null
      done
      ;;
  esac
}
complete -F _holdfast holdfast`;

/** Can be sourced, or installed as _holdfast in a directory of fpath. */
const zsh = `#compdef holdfast
# zsh completion of holdfast: source <(holdfast completion zsh), after compinit
_holdfast() {
  local program=\${(Q)words[1]} line value
  local -a lines whole open
  [[ $program == '~'* ]] && program=\${~program}
  lines=("\${(@f)$("$program" complete -- "\${(@Q)words[2,CURRENT-1]}" "\${(Q)PREFIX}" 2>/dev/null </dev/null)}")
  case $lines[1] in
    files|directories)
      [[ $PREFIX == --*=* ]] && compset -P '*='
      if [[ $lines[1] == files ]]; then _files; else _files -/; fi
      ;;
    words)
      for line in "\${(@)lines[2,-1]}"; do
        value=\${\${line%%$'\\t'*}//:/\\\\:}
        [[ $line == *$'\\t'* ]] && line="$value:\${line#*$'\\t'}" || line=$value
        if [[ $value == *= ]]; then open+=("$line"); else whole+=("$line"); fi
      done
      _describe -t holdfast 'holdfast' whole
      _describe -t holdfast 'holdfast' open -S ''
      ;;
  esac
}
if [[ $funcstack[1] == _holdfast ]]; then
  _holdfast "$@"
else
  compdef _holdfast holdfast
fi`;

/** The completion script for fish. */
const fish = `# fish completion of holdfast: holdfast completion fish | source
function __holdfast_complete
    set -l words (commandline -opc)
    set -l current (commandline -ct)
    set -l program $words[1]
    set -e words[1]
    set -l lines ($program complete -- $words "$current" 2>/dev/null </dev/null)
    set -l kind "$lines[1]"
    set -e lines[1]
    switch "$kind"
        case files directories
            set -l settled (string match -r -- '^--[^=]*=' "$current")
            set -l path (string replace -- "$settled" '' "$current")
            if test "$kind" = files
                string replace -r -- '^' "$settled" (__fish_complete_path "$path")
            else
                string replace -r -- '^' "$settled" (__fish_complete_directories "$path")
            end
        case words
            for line in $lines
                echo $line
            end
    end
end
complete -c holdfast -f -a '(__holdfast_complete)'`;

export const COMPLETIONS = { bash, zsh, fish };
