module app

go 1.23

require raftbank v0.0.0

replace raftbank => ../../../clients/go
