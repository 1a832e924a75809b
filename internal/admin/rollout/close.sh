# Waits for the end of its input, and closes the connections whose sockets are in $0/open.
read -r _
# A login that is still under way can then make no socket, and ends.
mv "$0/open" "$0/closing"
for socket in "$0"/closing/*; do
  ssh -F /dev/null -S "$socket" -O exit -- host
done
rm -rf "$0"
