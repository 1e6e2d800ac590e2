// Uses the Go client of Kubo, and prints one line of JSON for each check. See ../clients.ts.
//
// Usage: go_client API GATEWAY FOLDER CID
package main

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/ipfs/boxo/files"
	"github.com/ipfs/boxo/ipld/merkledag"
	"github.com/ipfs/boxo/path"
	ipld "github.com/ipfs/go-ipld-format"
	"github.com/ipfs/kubo/client/rpc"
	iface "github.com/ipfs/kubo/core/coreiface"
	"github.com/ipfs/kubo/core/coreiface/options"
)

func check(name string, call func() any) {
	line := map[string]any{"check": name}
	defer func() {
		if failure := recover(); failure != nil {
			line["error"] = fmt.Sprint(failure)
		}
		json.NewEncoder(os.Stdout).Encode(line)
	}()
	line["result"] = call()
}

func succeed(err error) {
	if err != nil {
		panic(err)
	}
}

func must[Value any](value Value, err error) Value {
	succeed(err)
	return value
}

func digest(reader io.Reader) string {
	return fmt.Sprintf("%x", sha256.Sum256(must(io.ReadAll(reader))))
}

func main() {
	api := must(rpc.NewURLApiWithClient(os.Args[1], http.DefaultClient))
	folder, root := os.Args[3], os.Args[4]
	ctx := context.Background()

	below := func(names string) path.Path { return must(path.NewPath("/ipfs/" + root + names)) }
	open := func(name string) files.Node { return must(files.NewSerialFile(name, false, must(os.Lstat(name)))) }
	add := func(node files.Node, chosen ...options.UnixfsAddOption) path.ImmutablePath {
		return must(api.Unixfs().Add(ctx, node, chosen...))
	}
	text := func(content string) files.Node { return files.NewBytesFile([]byte(content)) }

	check("add a file", func() any { return add(open(folder + "/note.txt")).String() })
	check("add a folder", func() any { return add(open(folder), options.Unixfs.Pin(true, "")).String() })
	check("add an empty folder", func() any { return add(files.NewMapDirectory(nil)).String() })
	check("add a folder silently", func() any { return add(open(folder), options.Unixfs.Silent(true)).String() })
	check("add with options", func() any {
		unixfs := options.Unixfs
		return add(open(folder), unixfs.CidVersion(1), unixfs.Layout(options.TrickleLayout), unixfs.FsCache(true)).String()
	})
	check("add with events", func() any {
		events := make(chan any, 100)
		add(open(folder), options.Unixfs.Events(events), options.Unixfs.Progress(true), options.Unixfs.HashOnly(true))
		close(events)

		seen := map[string]string{}
		for each := range events {
			if event := each.(*iface.AddEvent); event.Size != "" {
				seen[event.Name] = event.Path.String() + " " + event.Size
			}
		}
		return seen
	})

	check("get a folder", func() any {
		seen := map[string]string{}
		succeed(files.Walk(must(api.Unixfs().Get(ctx, below(""))), func(name string, node files.Node) error {
			if file, isFile := node.(files.File); isFile {
				seen[name] = digest(file)
			}
			return nil
		}))
		return seen
	})
	check("get a folder with a symbolic link", func() any {
		added := add(files.NewMapDirectory(map[string]files.Node{"link": files.NewLinkFile("note.txt", nil)}))
		entries := must(api.Unixfs().Get(ctx, added)).(files.Directory).Entries()
		entries.Next()
		succeed(entries.Err())
		return entries.Node().(*files.Symlink).Target
	})
	check("seek in a file", func() any {
		file := must(api.Unixfs().Get(ctx, below("/deep/film"))).(io.ReadSeeker)
		must(file.Seek(-300_000, io.SeekEnd))
		return digest(file)
	})
	check("ls", func() any {
		var seen []string
		for entry, err := range iface.LsIter(ctx, api.Unixfs(), below("")) {
			succeed(err)
			seen = append(seen, fmt.Sprint(entry))
		}
		return seen
	})
	check("resolve a path", func() any { return must(api.ResolveNode(ctx, below("/deep"))).Cid().String() })

	check("block put, stat and get", func() any {
		stored := must(api.Block().Put(ctx, strings.NewReader("a block"), options.Block.Pin(true))).Path()
		return []any{stored.String(), must(api.Block().Stat(ctx, stored)).Size(), digest(must(api.Block().Get(ctx, stored)))}
	})
	check("a missing block is ErrNotFound", func() any {
		offline := must(api.WithOptions(options.Api.Offline(true)))
		missing := merkledag.NewRawNode([]byte("nobody has this")).Cid()
		_, ofStat := offline.Block().Stat(ctx, path.FromCid(missing))
		_, ofGet := offline.Dag().Get(ctx, missing)
		return []bool{ipld.IsNotFound(ofStat), ipld.IsNotFound(ofGet)}
	})
	check("dag add and get", func() any {
		node := merkledag.NodeWithData([]byte("some data"))
		succeed(api.Dag().Pinning().Add(ctx, node))
		return must(api.Dag().Get(ctx, node.Cid())).RawData()
	})

	check("pin add, update and rm", func() any {
		first, second := add(text("first")), add(text("second"))
		var seen []string
		look := func(content path.Path) {
			kind, isPinned, err := api.Pin().IsPinned(ctx, content)
			succeed(err)
			seen = append(seen, fmt.Sprint(kind, isPinned))
		}

		look(first)
		succeed(api.Pin().Add(ctx, first, options.Pin.Name("versions")))
		look(first)
		succeed(api.Pin().Update(ctx, first, second, options.Pin.Unpin(false)))
		look(second)
		succeed(api.Pin().Rm(ctx, second))
		look(second)
		return seen
	})
	check("pin ls", func() any {
		content := add(text("direct"))
		succeed(api.Pin().Add(ctx, content, options.Pin.Recursive(false), options.Pin.Name("one block")))

		pins := make(chan iface.Pin, 100)
		succeed(api.Pin().Ls(ctx, pins, options.Pin.Ls.Direct(), options.Pin.Ls.Detailed(true)))
		var seen []string
		for pin := range pins {
			seen = append(seen, pin.Path().String()+" "+pin.Name())
		}
		return seen
	})
	check("own key", func() any { return must(api.Key().Self(ctx)).Name() })
}
