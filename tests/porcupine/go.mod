module porcupinetest

go 1.23

require (
	github.com/anishathalye/porcupine v1.3.1
	raftbank v0.0.0
)

replace raftbank => ../../clients/go
