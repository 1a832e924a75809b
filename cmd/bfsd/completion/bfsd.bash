# Completion of bfsd for bash 4.3 or later. It asks the program, so it stays right after an upgrade.
_bfsd() {
  local line=${COMP_LINE:0:COMP_POINT} words=() piece rest
  # bash also ends a word at = and :, so pieces without a space between them are joined again.
  for piece in "${COMP_WORDS[@]:0:COMP_CWORD+1}"; do
    rest=${line#"${line%%[![:space:]]*}"}
    if [[ $rest != "$line" || ${#words[@]} -eq 0 ]]; then
      words+=(--word=)
    fi
    line=${rest:${#piece}}
    piece=${rest:0:${#piece}}
    words[-1]+=${piece//[\"\'\\]/}
  done

  local kind prefix word
  COMPREPLY=()
  {
    read -r kind prefix
    # $2 is the text that bash replaces. It usually begins after the =.
    [[ $2 == "$prefix"* ]] || prefix=
    while read -r word _; do
      COMPREPLY+=("$prefix$word")
    done
  } < <("${1/#\~\//$HOME/}" completion bash "${words[@]:1}" 2>/dev/null)
  case $kind in
  files) compopt -o default ;;
  directories) compopt -o dirnames ;;
  esac
}
complete -F _bfsd bfsd
