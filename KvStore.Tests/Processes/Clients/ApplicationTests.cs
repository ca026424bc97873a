using System.Collections.Concurrent;
using KvStore.Protocol.Client;
using KvStore.Protocol.Hosting;
using KvStore.Protocol.Messages;
using KvStore.Tests.Manual;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Primitives;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Clients;

/// <summary>What an application does with the client and the hosting package, on real nodes.</summary>
internal sealed class ApplicationTests
{
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan s_hour = TimeSpan.FromHours(1);

    private KvdCluster _cluster = null!;
    private ServiceProvider _services = null!;

    private KvClient Kv => _services.GetRequiredService<KvClient>();

    private IDistributedCache Cache => _services.GetRequiredService<IDistributedCache>();

    [OneTimeSetUp]
    public void Start()
    {
        _cluster = new KvdCluster(ClusterOptions.Default);
        _services = new ServiceCollection().AddKvdCache().AddKvd(_cluster.Endpoints, options => options with { Timeout = s_patience }).BuildServiceProvider();
    }

    [OneTimeTearDown]
    public void Stop()
    {
        _services.Dispose();
        _cluster.Dispose();
    }

    [Test]
    public async Task Concurrent_updates_all_count_and_one_of_concurrent_adds_wins()
    {
        var type = AppJson.Default.User;
        (await Should.ThrowAsync<KvException>(Kv.UpdateJsonAsync("user", type, user => user).AsTask())).Code.ShouldBe(KvError.NotFound);
        var won = await Task.WhenAll(Enumerable.Range(0, 16).Select(async i =>
        {
            await Kv.UpdateJsonAsync("user", type, user => user with { Visits = user.Visits + 1 }, () => new User("Ada", 0));
            return await Kv.TryAddAsync("job", $"{i}");
        }));
        (await Kv.GetJsonAsync("user", type)).ShouldBe(new User("Ada", 16));
        won.Count(has => has).ShouldBe(1);
        (await Kv.GetStringAsync("job")).ShouldBe($"{Array.IndexOf(won, true)}");
    }

    [Test]
    public async Task An_update_keeps_expiry_and_lease_unless_it_has_its_own()
    {
        await Kv.PutAsync("expiring", "a", new() { Ttl = s_hour });
        var expiresAtMs = (await Kv.GetAsync("expiring")).ExpiresAtMs.ShouldNotBeNull();
        (await Kv.UpdateAsync("expiring", text => $"{text}b")).ShouldBe("ab");
        (await Kv.GetAsync("expiring")).ExpiresAtMs.ShouldBe(expiresAtMs);
        await Kv.UpdateAsync("expiring", _ => "c", new() { Ttl = 2 * s_hour });
        (await Kv.GetAsync("expiring")).ExpiresAtMs.ShouldNotBeNull().ShouldBeGreaterThan(expiresAtMs);

        await using var lease = await Kv.GrantAsync("leased", s_hour);
        await Kv.PutAsync("leased", "a", new() { Lease = lease.Id });
        (await Kv.UpdateBytesAsync("leased", bytes => [.. bytes!, 0xff])).ShouldBe([(byte)'a', 0xff]);
        (await Kv.GetAsync("leased")).Lease.ShouldBe(lease.Id);
        (await Should.ThrowAsync<FormatException>(Kv.UpdateAsync("leased", _ => "").AsTask())).Message.ShouldContain("'leased'");
    }

    [Test]
    public async Task A_plain_builder_takes_the_connection_string_from_its_other_sources_and_skips_folders()
    {
        await Kv.PutAsync("generic/Hosts/", "");
        await Kv.PutAsync("generic/Hosts/0", "a");
        using var settings = (ConfigurationRoot)new ConfigurationBuilder()
            .AddInMemoryCollection([new("ConnectionStrings:kvd", "127.0.0.1:1")])
            .AddCommandLine([$"--ConnectionStrings:kvd={_cluster.Endpoints}"]).AddKvd("generic/").Build();
        settings.GetSection("Hosts").GetChildren().Select(host => host.Value).ShouldBe(["a"]);
    }

    [Test]
    public async Task A_failed_batch_names_the_key_and_the_condition()
    {
        await Kv.PutAsync("{failed}b", "v");
        var batch = Kv.BatchAsync([WriteOperation.Put("{failed}a", "v"), WriteOperation.Put("{failed}b", "v", WriteCondition.IfAbsent)]);
        (await Should.ThrowAsync<KvException>(batch.AsTask())).Message.ShouldStartWith("'{failed}b' must be absent, but the record's revision");
    }

    [Test]
    public async Task A_get_of_several_keys_never_shows_half_a_batch([Values] bool isQuorum)
    {
        string[] keys = [.. Enumerable.Range(0, 200).Select(i => $"{{half}}{i}")];
        await WriteAsync(0);
        using var stop = new CancellationTokenSource();
        var writing = Task.Run(async () =>
        {
            for (var i = 1; !stop.IsCancellationRequested; i++) await WriteAsync(i);
        });
        try
        {
            for (var i = 0; i < 100; i++)
            {
                var reads = await Kv.GetManyAsync(["other", .. keys], isQuorum ? ReadOptions.Quorum : default);
                reads.Skip(1).DistinctBy(read => read.ValueText).ShouldHaveSingleItem();
                if (i % 20 != 0) continue;
                var printed = Kvctl.Run(_cluster.Endpoints, ["get", isQuorum ? "--quorum" : "--local", .. keys]).Out;
                printed.Split('\n').CountBy(line => line).First().Value.ShouldBe(keys.Length);
            }
        }
        finally
        {
            await stop.CancelAsync();
            await writing;
        }

        ValueTask<WriteResult[]> WriteAsync(int value) => Kv.BatchAsync(Array.ConvertAll(keys, key => WriteOperation.Put(key, $"{value}")));
    }

    [Test]
    public async Task A_scan_of_records_goes_through_all_pages()
    {
        string[] keys = ["scan/a", "scan/b", "scan/c"];
        foreach (var key in keys) await Kv.PutAsync(key, "v"u8);
        var request = new ScanRequest { Prefix = "scan/"u8.ToArray(), LimitRecords = 2 };
        (await Kv.ScanRecordsAsync(request).Select(record => record.KeyText).ToArrayAsync()).ShouldBe(keys);
        (await Kv.GetManyAsync(["scan/a", "scan/z"])).Select(read => read.ValueText).ShouldBe(["v", null]);
    }

    [Test]
    public async Task A_cache_entry_is_stored_removed_and_expires()
    {
        Cache.Set("empty", []);
        Cache.Get("empty").ShouldBe([]);
        Cache.Remove("empty");
        Cache.Refresh("empty");
        Cache.Get("empty").ShouldBeNull();

        // Reads keep extending the second entry, but not beyond its absolute expiry.
        var soon = TimeSpan.FromMilliseconds(500);
        Cache.Set("absolute", [1], new() { AbsoluteExpirationRelativeToNow = soon });
        Cache.Set("both", [1], new() { AbsoluteExpirationRelativeToNow = 2 * soon, SlidingExpiration = soon });
        Cache.Set("sliding", [1], new() { SlidingExpiration = soon });
        await Eventually.HoldsAsync(async () =>
            await Cache.GetAsync("both") is null && await Cache.GetAsync("absolute") is null && !(await Kv.GetAsync("cache/sliding")).Found,
            Eventually.Promptly);

        Should.Throw<ArgumentOutOfRangeException>(() => Cache.Set("past", [1], new() { AbsoluteExpiration = DateTimeOffset.UnixEpoch }));
        await Kv.PutAsync("cache/foreign", "text");
        Should.Throw<FormatException>(() => Cache.Get("foreign")).Message.ShouldContain("'cache/foreign'");
    }

    [Test]
    public async Task A_get_or_a_refresh_extends_a_sliding_entry([Values] bool isRefresh)
    {
        var key = $"session{isRefresh}";
        await Cache.SetStringAsync(key, "Ada", new DistributedCacheEntryOptions { SlidingExpiration = s_hour });
        var first = (await Kv.GetAsync($"cache/{key}")).ExpiresAtMs.ShouldNotBeNull();
        await Eventually.HoldsAsync(async () =>
        {
            if (isRefresh) await Cache.RefreshAsync(key);
            else (await Cache.GetStringAsync(key)).ShouldBe("Ada");
            return (await Kv.GetAsync($"cache/{key}")).ExpiresAtMs > first;
        }, Eventually.Promptly);
        (await Cache.GetStringAsync(key)).ShouldBe("Ada");
    }

    [Test]
    public async Task Settings_reload_and_the_last_good_ones_outlast_bad_records()
    {
        await Kv.PutAsync("app/Mail/Host", "a");
        var (problems, reloads) = (new ConcurrentQueue<string>(), 0);
        using var settings = new ConfigurationManager();
        settings["ConnectionStrings:kvd"] = _cluster.Endpoints;
        settings.AddKvd("app/", onProblem: problems.Enqueue);
        settings["mail:host"].ShouldBe("a");
        await using var services = HealthOf(settings);

        // An application's callback that throws does not end the reloading.
        using (ChangeToken.OnChange(((IConfiguration)settings).GetReloadToken, () => throw new InvalidOperationException($"refusal {++reloads}")))
        {
            await Kv.PutAsync("app/Mail/Port", "x");
            await Reported("refusal 1");
        }

        await Kv.PutAsync("app/Mail/Host", new byte[] { 0xff });
        await Reported("'app/Mail/Host' is not UTF-8");
        settings["Mail:Host"].ShouldBe("a");
        await Becomes(services, HealthStatus.Degraded, "not UTF-8");
        Should.Throw<FormatException>(() => new ConfigurationBuilder().AddKvd("app/", _cluster.Endpoints).Build());

        await Kv.PutAsync("app/mail:host", "b");
        await Kv.PutAsync("app/Mail/Host", "c");
        await Reported("the same setting");
        await Kv.DeleteAsync("app/Mail/Host");
        await Kv.DeleteAsync("app/Mail/Port");
        await Eventually.HoldsAsync(() => settings["Mail:Host"] == "b" && settings["Mail:Port"] is null);
        await Becomes(services, HealthStatus.Healthy, "");

        Task Reported(string text) => Eventually.HoldsAsync(() => problems.Any(problem => problem.Contains(text, StringComparison.Ordinal)));
    }

    [Test]
    public async Task A_mistyped_setting_does_not_take_effect()
    {
        await Kv.PutAsync("typed/Page/Size", "10");
        using var settings = new ConfigurationManager();
        settings["ConnectionStrings:kvd"] = _cluster.Endpoints;
        settings.AddKvd("typed/", Validate, onProblem: _ => { });
        await using var services = HealthOf(settings);

        await Kv.PutAsync("typed/Page/Size", "ten");
        await Becomes(services, HealthStatus.Degraded, "'typed/Page/Size'");
        settings["Page:Size"].ShouldBe("10");
        Should.Throw<FormatException>(() => new ConfigurationBuilder().AddKvd("typed/", Validate, _cluster.Endpoints).Build());

        await Kv.PutAsync("typed/Page/Size", "11");
        await Becomes(services, HealthStatus.Healthy, "");
        settings.AddKvd("typed/", null);
        settings["Page:Size"].ShouldBe("11");

        static void Validate(IConfiguration next) => next.GetValue<int>("Page:Size");
    }

    [Test]
    public async Task An_asynchronous_validation_refuses_too()
    {
        await Kv.PutAsync("files/Name", "shop");
        using var settings = new ConfigurationManager();
        settings["ConnectionStrings:kvd"] = _cluster.Endpoints;
        settings.AddKvd("files/", async next =>
        {
            await Task.Yield();
            ArgumentException.ThrowIfNullOrEmpty(next["Name"]);
        }, onProblem: _ => { });
        await using var services = HealthOf(settings);

        await Kv.PutAsync("files/Name", "");
        await Becomes(services, HealthStatus.Degraded, "'files/Name'");
        settings["Name"].ShouldBe("shop");
    }

    [Test]
    public void A_prefix_without_settings_is_reported()
    {
        var problems = new ConcurrentQueue<string>();
        using var settings = new ConfigurationManager();
        settings.AddKvd("mistyped/", _cluster.Endpoints, onProblem: problems.Enqueue);
        problems.First().ShouldContain("no key of kvd begins with 'mistyped/'");
    }

    [Test]
    [Slow]
    public async Task Health_and_settings_follow_an_outage()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        using var settings = new ConfigurationManager();
        settings["ConnectionStrings:kvd"] = cluster.Endpoints;
        await using var services = HealthOf(settings);
        await services.GetRequiredService<KvClient>().PutAsync("app/Name", "a", new() { Timeout = s_patience });
        await Becomes(services, HealthStatus.Healthy, "");
        await using var caching = new ServiceCollection().AddKvdCache().AddKvd(cluster.Endpoints).BuildServiceProvider();
        await caching.GetRequiredService<IDistributedCache>().SetAsync("session", [1]);
        cluster.Nodes[0].Kill();
        await services.GetRequiredService<KvClient>().PutAsync("app/Name", "a", new() { Timeout = s_patience });
        await Becomes(services, HealthStatus.Degraded, cluster.Nodes[0].Name);
        cluster.Nodes[1].Kill();
        await Becomes(services, HealthStatus.Unhealthy, "16 of 16 partitions have no majority");
        await Should.ThrowAsync<KvException>(() => caching.GetRequiredService<IDistributedCache>().GetAsync("session"));
        Should.Throw<KvException>(() => new ConfigurationBuilder().AddKvd("app/", cluster.Endpoints).Build())
            .Retryable.ShouldBeTrue("a program does not start with the settings of a replica that may be stale");
        cluster.Nodes[2].Kill();

        Should.Throw<KvException>(() => new ConfigurationBuilder().AddKvd("app/", cluster.Endpoints).Build()).Code.ShouldBe(KvError.Unreachable);
        settings.AddKvd("app/", optional: true, onProblem: _ => { });
        settings["Name"].ShouldBeNull();
        KvdProcess.Start(cluster.Nodes);
        await Eventually.HoldsAsync(() => settings["Name"] == "a");
        await Becomes(services, HealthStatus.Healthy, "");
    }

    private static ServiceProvider HealthOf(IConfiguration settings) =>
        new ServiceCollection().AddLogging().AddSingleton(settings).AddHealthChecks().AddKvd().Services.BuildServiceProvider();

    private static Task Becomes(ServiceProvider services, HealthStatus status, string text) => Eventually.HoldsAsync(
        async () => (await services.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries["kvd"] is var entry
            && entry.Status == status && entry.Description!.Contains(text, StringComparison.Ordinal), what: $"{status}: {text}");
}
