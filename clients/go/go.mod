module raftbank

go 1.23
