#compdef bfsd
# Completion of bfsd for zsh. It asks the program, so it stays right after an upgrade.
_bfsd() {
  local program=${(Q)words[1]} kind prefix
  local -a typed lines offers
  typed=("${(@Q)words[2,CURRENT-1]}" "${(Q)PREFIX}")
  lines=(${(f)"$("${program/#\~\//$HOME/}" completion zsh "${(@)typed/#/--word=}" 2>/dev/null)"})
  read -r kind prefix <<<"$lines[1]"
  compset -p $#prefix
  case $kind in
  files) _files ;;
  directories) _path_files -/ ;;
  words)
    offers=("${(@)lines[2,-1]/$'\t'/:}")
    _describe bfsd offers
    ;;
  *) return 1 ;;
  esac
}

# From $fpath, this file is the body of _bfsd. Otherwise it has been sourced.
if [[ $funcstack[1] == _bfsd ]]; then
  _bfsd "$@"
else
  compdef _bfsd bfsd
fi
