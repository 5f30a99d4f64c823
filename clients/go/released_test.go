// Every exported name of the newest release keeps its type, except for the listed breaks. To record a release:
//
//	go test -run Released -record testdata/released/VERSION.txt
package raftbank_test

import (
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftbank"
)

const breaksFile = "../../tests/releases/breaks.txt"

var record = flag.String("record", "", "write today's interface to this file")

// typesOf leaves out the names of parameters, which callers do not use.
func typesOf(fields *ast.FieldList) string {
	var list []string
	for at := 0; fields != nil && at < len(fields.List); at++ {
		field := fields.List[at]
		list = append(list, slices.Repeat([]string{types.ExprString(field.Type)}, max(len(field.Names), 1))...)
	}
	return "(" + strings.Join(list, ", ") + ")"
}

func declarations(file *ast.File) (lines []string) {
	add := func(words ...string) { lines = append(lines, file.Name.Name+": "+strings.Join(words, " ")) }
	ast.FileExports(file)
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncDecl:
			if node.Recv == nil || ast.IsExported(strings.Trim(typesOf(node.Recv), "(*)")) {
				add("func", typesOf(node.Recv), node.Name.Name, typesOf(node.Type.Params), typesOf(node.Type.Results))
			}
			return false
		case *ast.ValueSpec:
			add("const", node.Names[0].Name, types.ExprString(node.Type), "=", types.ExprString(node.Values[0]))
		case *ast.TypeSpec:
			fields, isStruct := node.Type.(*ast.StructType)
			if !isStruct {
				add("type", node.Name.Name, types.ExprString(node.Type))
				break
			}
			for _, field := range fields.Fields.List {
				if len(field.Names) == 0 {
					add("embed", node.Name.Name, types.ExprString(field.Type))
				}
				for _, name := range field.Names {
					add("field", node.Name.Name+"."+name.Name, types.ExprString(field.Type))
				}
			}
		}
		return true
	})
	return lines
}

func TestReleasedInterfaceHasOnlyGrown(t *testing.T) {
	var today []string
	for _, path := range append(must(filepath.Glob("*.go")), must(filepath.Glob("raftbanktest/*.go"))...) {
		if !strings.HasSuffix(path, "_test.go") {
			today = append(today, declarations(must(parser.ParseFile(token.NewFileSet(), path, nil, 0)))...)
		}
	}
	slices.Sort(today)
	if *record != "" {
		must(0, os.WriteFile(*record, []byte(strings.Join(today, "\n")+"\n"), 0o644))
	}
	releases := must(filepath.Glob("testdata/released/*.txt"))
	equal(t, len(releases) > 0, true)
	var broken []string
	for _, release := range releases {
		for _, line := range linesOf(release) {
			if !slices.Contains(today, line) {
				broken = append(broken, "go: "+line)
			}
		}
	}
	intended := linesOf(breaksFile)
	for _, line := range broken {
		if !slices.Contains(intended, line) {
			t.Errorf("removed or changed; if that is intended, add this line to %s:\n%s", breaksFile, line)
		}
	}
	for _, line := range intended {
		if strings.HasPrefix(line, "go: ") && !slices.Contains(broken, line) {
			t.Errorf("%s lists this, but it is not broken: %s", breaksFile, line)
		}
	}
}

func linesOf(path string) []string {
	return strings.Split(strings.TrimSpace(string(must(os.ReadFile(path)))), "\n")
}

// Released programs may compare these, or use them as keys.
var (
	_ map[raftbank.HoldState]bool
	_ map[raftbank.Account]bool
	_ map[raftbank.EventOptions]bool
)
