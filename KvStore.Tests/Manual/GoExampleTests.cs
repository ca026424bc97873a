using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Packaging;
using KvStore.Tests.Processes;
using KvStore.Tests.Systemd;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Manual;

[Slow]
[Parallelizable]
internal sealed class GoExampleTests
{
    [Test]
    public void The_example_needs_only_the_string_skips_a_dead_node_and_checks_the_key()
    {
        if (!SystemTool.Exists("go")) Assert.Ignore("go is not installed");
        using var cluster = new KvdCluster(ClusterOptions.Secured with { HasFailover = true }).With("{shop}/1", "book");
        var (program, token) = (cluster.PathOf("example"), cluster.TokenFor("shop", "{shop}/").Trim());
        File.WriteAllText($"{program}.go", new HowTo("../reference/other-languages.md")["example.go"]);
        Shell.Local.Run($"GOCACHE='{program}.cache' GOPATH='{program}.path' go build -o '{program}' '{program}.go'");
        ShouldListBatchAndReuseConnections(program, token);
        cluster["n3"].Stop();
        cluster.WaitForPrimaries();

        for (var run = 0; run < 6; run++) Run(token).Out.Trim().ShouldBe("9");
        Run($"{token.Split('@')[0]}@{cluster["n1"].Endpoint}/{new string('A', 43)}").Error.ShouldContain("another key");

        ProcessResult Run(string connection)
        {
            File.WriteAllText($"{program}.token", connection);
            return Shell.Local.Try($"KVCTL_TOKEN_FILE='{program}.token' '{program}'");
        }
    }

    /// <summary>A further file of the package uses the example's functions, and counts its connections.</summary>
    private static void ShouldListBatchAndReuseConnections(string program, string token)
    {
        File.WriteAllText($"{program}-more.go", """
            package main

            import ("context"; "fmt"; "net"; "net/http"; "net/url"; "os"; "sync/atomic")

            func init() {
                kv, done := must(connect(os.Args[1])), make(chan []byte)
                var dials atomic.Int32
                transport := kv.Transport.(*http.Transport)
                dial := transport.DialTLSContext
                transport.DialTLSContext = func(ctx context.Context, network, host string) (net.Conn, error) {
                    dials.Add(1)
                    return dial(ctx, network, host)
                }
                must(send(kv, "GET", "keys", url.Values{"prefix": {"{shop}/"}}, ""))
                batch := `{"op":"put","key":"{shop}/2","value":""}`
                put := func() { done <- must(send(kv, "POST", "batch", nil, batch)) }
                for round := 0; round < 20; round++ {
                    for i := 0; i < 10; i++ { go put() }
                    for i := 0; i < 10; i++ { <-done }
                }
                fmt.Print(dials.Load())
                os.Exit(0)
            }
            """);
        var run = Shell.Local.Try(
            $"GOCACHE='{program}.cache' GOPATH='{program}.path' go run '{program}.go' '{program}-more.go' '{token}'");
        run.ExitCode.ShouldBe(0, run.Error);
        run.Json.GetInt32().ShouldBeLessThan(60);
    }
}
