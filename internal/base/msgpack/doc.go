// Package msgpack reads and writes the part of MessagePack that the protocol's messages and the file
// system's operations use (https://github.com/msgpack/msgpack/blob/master/spec.md). It knows neither.
//
// Cursor and the Append functions serve the hot types, without reflection. Codec serves all others
// through go-msgpack. Both write the same bytes, which are hashed and stored, and must not change.
//
// Byte strings have two forms: messages use "bin", and operations the older "raw", which today's
// specification calls "str".
package msgpack
