using System.Security.Cryptography;
using System.Text;
using KvStore.Bench.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Failures;

[NonParallelizable]
[Slow]
internal sealed class SmallHostTests
{
    private const int Clients = 4;
    private const int ValuesPerClient = 5;
    private const int ImportedRecords = 100_000;

    /// <summary>The other nodes have the usual budgets, so they send more than the small one can hold.</summary>
    [Test]
    public void A_node_with_512_MB_survives_an_import_and_values_of_16_MB()
    {
        using var cgroup = NewCgroup();
        using var cluster = new KvdCluster(ClusterOptions.Static with { Partitions = 64 });
        var small = cluster["n2"];
        small.Program = cluster.PathOf("limited");
        var words = cgroup.CommandPrefix.Append(KvdBinary.Path).Select(word => $"'{word}'");
        File.WriteAllText(small.Program, $"#!/bin/sh\nexec {string.Join(' ', words)} \"$@\"\n");
        File.SetUnixFileMode(small.Program, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        cluster.Start();
        small.Log.ShouldContain("only 488 MiB of memory");

        var value = Convert.ToBase64String(RandomNumberGenerator.GetBytes(12_000_000));
        var bytes = Encoding.UTF8.GetBytes(value);
        File.WriteAllLines(
            cluster.PathOf("import.jsonl"),
            Enumerable.Range(0, ImportedRecords)
                .Select(n => $$"""{"key":"small/{{n}}","value":"{{value.AsSpan(100 * n, 1_000)}}"}"""));

        var import = Task.Run(() => Run("import", cluster.PathOf("import.jsonl")));
        Task.WaitAll([import, .. Enumerable.Range(0, Clients).Select(client => Task.Run(() => PutAndGet(client)))]);

        Run("get", $"small/{ImportedRecords - 1}", "--raw").ShouldBe(value.Substring(100 * (ImportedRecords - 1), 1_000));

        void PutAndGet(int client)
        {
            foreach (var key in Enumerable.Range(0, ValuesPerClient).Select(n => $"large/{client}/{n}"))
            {
                Run("put", key, "-");
                (Run("get", key, "--raw", "--quorum") == value).ShouldBeTrue($"{key} has its value");
            }
        }

        // The node may refuse a command, but it must not exit.
        string Run(params string[] command)
        {
            var result = Eventually.Holds(
                () => Kvctl.RunWithInput(
                    small.LocalSocket, command[0] == "put" ? bytes : [], ["--timeout", "30s", .. command]),
                attempt => attempt.ExitCode == 0 || !small.IsRunning);
            small.IsRunning.ShouldBeTrue(small.Log);
            return result.Out;
        }
    }

    private static MemoryCgroup NewCgroup()
    {
        try
        {
            return new MemoryCgroup("small-host", 512_000_000);
        }
        catch (ServerStartException failure)
        {
            throw new IgnoreException(failure.Message);
        }
    }
}
