package main

type auditCmd struct {
	Log    logCmd       `cmd:"" help:"Show who has changed which files, and when."`
	Policy logPolicyCmd `cmd:"" help:"Show or change whether the cluster records changes, and for how long."`
}
