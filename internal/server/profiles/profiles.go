// Package profiles serves Go's pprof if the operator asks for it. Profiles cost processor time and
// show a server's inner state, so they have an address of their own, which only this machine reaches.
package profiles

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/pprof"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"bfsd/internal/cluster/listen"
)

// Variable names a loopback address, or a directory in which each server makes a Unix socket.
const Variable = "BFSD_PPROF"

// Serve serves /debug/pprof/ until stop is called. Without the Variable it does nothing. A socket's
// name begins with the command.
func Serve(ctx context.Context, command string) (stop func(), err error) {
	place := os.Getenv(Variable)
	if place == "" {
		return func() {}, nil
	}
	l, err := open(ctx, place, command)
	if err != nil {
		return nil, fmt.Errorf("serving profiles at %s=%q: %w", Variable, place, err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	server := &http.Server{Handler: onlyLocalNames(mux), ReadHeaderTimeout: 10 * time.Second}
	go func() { _ = server.Serve(l) }() // it ends with the listener
	return func() {
		l.Close() // Serve may not have begun, and the socket's file must go
		server.Close()
	}, nil
}

// ForChildren is the setting for a server's child processes. They can share a directory, but no port.
func ForChildren() string {
	if place := os.Getenv(Variable); filepath.IsAbs(place) {
		return Variable + "=" + place
	}
	return Variable + "="
}

func open(ctx context.Context, place, command string) (net.Listener, error) {
	if filepath.IsAbs(place) {
		socket := filepath.Join(place, fmt.Sprintf("%s-%d.sock", command, os.Getpid()))
		if info, err := os.Lstat(socket); err == nil && info.Mode().Type() == os.ModeSocket {
			_ = os.Remove(socket) // a killed server had this id. Listen reports a socket that stays
		}
		return new(net.ListenConfig).Listen(ctx, "unix", socket)
	}
	if host, _, err := net.SplitHostPort(place); err != nil || !listen.IsLoopback(host) {
		return nil, errors.New("give a loopback address such as 127.0.0.1:6060, or the absolute path of a directory")
	}
	return new(net.ListenConfig).Listen(ctx, "tcp", place)
}

// onlyLocalNames keeps web pages from reading profiles through a name that resolves to this machine.
func onlyLocalNames(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if asked := (url.URL{Host: r.Host}); !listen.IsLoopback(asked.Hostname()) {
			http.Error(w, "unknown host name: use localhost", http.StatusMisdirectedRequest)
			return
		}
		next.ServeHTTP(w, r)
	})
}
