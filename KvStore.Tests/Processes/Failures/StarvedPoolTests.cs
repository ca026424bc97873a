using KvStore.Protocol.Client;
using KvStore.Protocol.Hosting;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Failures;

/// <summary>Synchronous cache calls and lease renewals work in a process whose thread pool runs nothing at all.</summary>
[Slow]
[Parallelizable]
internal sealed class StarvedPoolTests
{
    public const string Verb = "starved-client";

    private static readonly TimeSpan s_ttl = TimeSpan.FromSeconds(10);

    [Test]
    public void Cache_calls_and_a_lock_survive_a_blocked_pool_and_a_restart([Values] bool isBySocket)
    {
        using var cluster = new KvdCluster(ClusterOptions.Static with { HasFailover = true }).Start();
        var connection = isBySocket ? cluster.Nodes[0].LocalSocket : cluster.Done("token", "create", "app", "--all-keys").Out.Trim();
        using var program = new BackgroundProcess(
            "DOTNET_ThreadPool_ForceMaxWorkerThreads=4", "dotnet", typeof(StarvedPoolTests).Assembly.Location, Verb, connection).Prints("starved");
        foreach (var node in cluster.Nodes)
        {
            node.Stop();
            node.Start();
            cluster.Done("cluster", "status", "--wait", "60s");
        }

        cluster.Done("delete", "cache/running");
        program.End().ShouldBe(new ProcessResult(0, "starved\nheld\n", ""));
    }

    /// <summary>The program under test. It runs in a process of its own.</summary>
    public static int Run(string connection)
    {
        using var services = new ServiceCollection().AddKvdCache()
            .AddKvd(connection, options => options with { Timeout = TimeSpan.FromSeconds(30) }).BuildServiceProvider();
        var cache = services.GetRequiredService<IDistributedCache>();
        var held = services.GetRequiredService<KvClient>().LockAsync("lock", new() { Ttl = s_ttl }).Result;
        var never = new ManualResetEventSlim();
        for (var i = 0; i < 1_000; i++) ThreadPool.QueueUserWorkItem(_ => never.Wait());

        var large = new byte[8 << 20];
        Random.Shared.NextBytes(large);
        cache.Set("large", large);
        cache.Get("large").AsSpan().SequenceEqual(large).ShouldBeTrue();
        cache.Remove("large");

        // Some of these replies arrive while their caller begins to await them.
        var readers = Enumerable.Range(0, 8).Select(_ => new Thread(() =>
        {
            for (var i = 0; i < 3_000; i++) cache.Get("large").ShouldBeNull();
        })).ToList();
        readers.ForEach(reader => reader.Start());
        readers.ForEach(reader => reader.Join());
        cache.Set("running", [1], new() { SlidingExpiration = TimeSpan.FromHours(1) });
        Console.WriteLine("starved");
        var end = DateTime.UtcNow + s_ttl;
        Eventually.Holds(() => cache.Get("running") is null && DateTime.UtcNow > end, TimeSpan.FromMinutes(3));
        ThreadPool.PendingWorkItemCount.ShouldBeGreaterThan(500);
        Console.WriteLine(held.LostReason ?? "held");
        return 0;
    }
}
