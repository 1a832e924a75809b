# Completion for bash: commands and flags are those that bfsd's own help names.
_bfsd() {
  local current=${COMP_WORDS[COMP_CWORD]} command=() word help
  for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    case $word in
    -*) break ;;
    *) command+=("$word") ;;
    esac
  done
  help=$(bfsd "${command[@]}" --help 2>/dev/null) || return 0
  case $current in
  -*) COMPREPLY=($(compgen -W "$(grep -oE -- '--[a-z][a-z-]+' <<<"$help" | sort -u)" -- "$current")) ;;
  *)
    # The help of a group lists its commands with the group's name before them.
    COMPREPLY=($(compgen -W "$(sed -nE '/^Commands.*:$/,/^Run /s/^  (([a-z][a-z-]* )+).*/\1/p' <<<"$help" | cut -d ' ' -f $((${#command[@]} + 1)) | sort -u)" -- "$current"))
    [ ${#COMPREPLY[@]} -gt 0 ] || COMPREPLY=($(compgen -f -- "$current"))
    ;;
  esac
}
complete -o filenames -F _bfsd bfsd
