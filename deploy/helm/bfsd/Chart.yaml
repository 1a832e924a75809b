apiVersion: v2
name: bfsd
description: An NFS file server that tolerates Byzantine faults
version: 0.12.0
appVersion: "0.12"
kubeVersion: ">=1.29.0-0" # for ReadWriteOncePod
