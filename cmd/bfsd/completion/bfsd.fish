# Completion of bfsd for fish. It asks the program, so it stays right after an upgrade.
function __bfsd_ask
    set -l words (commandline -opc)
    set -l current (commandline -ct | string unescape)
    set -l program (string replace -r '^~/' "$HOME/" -- $words[1])
    command -q -- $program; or return
    command $program completion fish --word=$words[2..] --word="$current" 2>/dev/null
end

function __bfsd_offers
    set -l lines (__bfsd_ask)
    echo $lines[1] | read -l kind prefix
    switch "$kind"
        case directories
            __fish_complete_directories (commandline -ct) ''
        case words
            string join \n -- "$prefix"$lines[2..]
    end
end

complete -c bfsd -e
complete -c bfsd -f -a '(__bfsd_offers)'
complete -c bfsd -n '__bfsd_ask | string match -qr "^files\t"' -F
