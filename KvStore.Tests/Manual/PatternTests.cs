using System.Collections.Concurrent;
using KvStore.Protocol.Client;
using KvStore.Protocol.Hosting;
using KvStore.Tests.Processes;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Manual;

/// <summary>The manual's patterns and recipes under contention, on real nodes.</summary>
[Slow]
internal sealed class PatternTests
{
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(60);

    private KvdCluster _cluster = null!;
    private ServiceProvider _services = null!;

    private IKvClient Kv => _services.GetRequiredService<IKvClient>();

    private Patterns Patterns => new(Kv);

    [OneTimeSetUp]
    public void Start()
    {
        _cluster = new KvdCluster(ClusterOptions.Default);
        _services = Instance().BuildServiceProvider();
    }

    [OneTimeTearDown]
    public void Stop()
    {
        _services.Dispose();
        _cluster.Dispose();
    }

    [Test]
    public void The_interface_is_the_registered_client() => Kv.ShouldBeSameAs(_services.GetRequiredService<KvClient>());

    [Test]
    public async Task One_of_concurrent_users_gets_an_email_address()
    {
        (await WinnersAsync(16, id => Patterns.RegisterAsync($"{id}", "ada@example.com"))).ShouldBe(1);
        var user = (await Kv.ScanRecordsAsync("{shop}/users/id/").ToListAsync()).ShouldHaveSingleItem();
        user.KeyText.ShouldBe($"{{shop}}/users/id/{await Kv.GetStringAsync("{shop}/users/email/ada@example.com")}");
    }

    [Test]
    public async Task Stock_is_not_oversold_and_a_repeated_order_takes_nothing()
    {
        await Kv.AddAsync("{shop}/book/stock", 21);
        (await WinnersAsync(32, order => Patterns.OrderAsync("book", $"{order / 2}", 2))).ShouldBe(10);
        (await Kv.GetStringAsync("{shop}/book/stock")).ShouldBe("1");
        (await Kv.ScanRecordsAsync("{shop}/book/orders/").CountAsync()).ShouldBe(10);
    }

    [Test]
    public async Task The_rate_limit_holds_and_refused_requests_do_not_prolong_its_window()
    {
        (await WinnersAsync(16, _ => Patterns.AllowAsync("ada", 5, TimeSpan.FromHours(1)))).ShouldBe(5);
        var window = TimeSpan.FromMilliseconds(300);
        (await Patterns.AllowAsync("bob", 1, window)).ShouldBeTrue();
        await Eventually.HoldsAsync(() => Patterns.AllowAsync("bob", 1, window), Eventually.Promptly);
    }

    [Test]
    public async Task Workers_share_the_jobs_and_take_over_that_of_a_failed_worker()
    {
        string[] jobs = [.. Enumerable.Range(10, 20).Select(job => $"{job}")];
        await Task.WhenAll(jobs.Select(Patterns.EnqueueAsync));
        var (claimed, crash) = (new TaskCompletionSource(), new TaskCompletionSource());
        using var shutdown = new CancellationTokenSource();
        var failing = Patterns.WorkAsync(_ => claimed.TrySetResult() ? crash.Task : Task.CompletedTask, shutdown.Token);
        await claimed.Task.WaitAsync(s_patience);

        var done = new ConcurrentQueue<string>();
        using var stop = new CancellationTokenSource();
        var workers = Task.WhenAll(Enumerable.Range(0, 3).Select(_ => Patterns.WorkAsync(HandleAsync, stop.Token)));
        await Eventually.HoldsAsync(() => done.Count == jobs.Length - 1);
        await shutdown.CancelAsync();
        crash.SetException(new IOException());
        await Should.ThrowAsync<IOException>(failing);
        await Eventually.HoldsAsync(async () => !await Kv.ScanRecordsAsync("{shop}/mail/").AnyAsync());
        await stop.CancelAsync();
        await Should.ThrowAsync<OperationCanceledException>(workers);
        done.Order().ShouldBe(jobs);

        Task HandleAsync(string job)
        {
            done.Enqueue(job);
            return Task.CompletedTask;
        }
    }

    [Test]
    public async Task A_job_that_fails_is_kept_with_its_error_and_delays_no_other()
    {
        await Patterns.EnqueueAsync("poison");
        await Patterns.EnqueueAsync("fine");
        using var stop = new CancellationTokenSource();

        var worker = Patterns.WorkAsync(job => job == "fine" ? Task.CompletedTask : throw new FormatException("bad job"), stop.Token);
        await Eventually.HoldsAsync(async () => !await Kv.ScanRecordsAsync("{shop}/mail/").AnyAsync());
        await stop.CancelAsync();

        await Should.ThrowAsync<OperationCanceledException>(worker);
        var failed = await Kv.ScanRecordsAsync("{shop}/mail-failed/").ToListAsync();
        (failed.Count, failed[0].ValueText).ShouldBe((2, "poison"));
        failed[1].ValueText.ShouldContain("bad job");
    }

    [Test]
    public async Task One_instance_leads_and_the_other_takes_over_when_it_stops()
    {
        await using var first = Instance().AddHostedService<Billing>().BuildServiceProvider();
        await using var second = Instance().AddHostedService<Billing>().BuildServiceProvider();
        await first.GetRequiredService<IHostedService>().StartAsync(default);
        await RunsBecomeAsync("1");
        await second.GetRequiredService<IHostedService>().StartAsync(default);
        await _cluster.AwaitWatchersAsync(any: true);
        await RunsBecomeAsync("1");

        await first.GetRequiredService<IHostedService>().StopAsync(default);
        await RunsBecomeAsync("2");
        await second.GetRequiredService<IHostedService>().StopAsync(default);
        (await Kv.GetStringAsync("{shop}/billing/leader")).ShouldBeNull();

        Task RunsBecomeAsync(string runs) =>
            Eventually.HoldsAsync(async () => await Kv.GetStringAsync("{shop}/billing/runs") == runs);
    }

    [Test]
    public async Task Another_instance_reads_what_the_first_has_protected()
    {
        await using var first = WithKeyRing();
        await using var second = WithKeyRing();
        var cookie = first.GetDataProtector("cart").Protect("book");
        second.GetDataProtector("cart").Unprotect(cookie).ShouldBe("book");
        (await Kv.ScanRecordsAsync("{shop}/key-ring/").CountAsync()).ShouldBe(1);

        ServiceProvider WithKeyRing()
        {
            var services = Instance();
            services.AddDataProtection().SetApplicationName("shop");
            KvdKeyRing.AddTo(services);
            return services.BuildServiceProvider();
        }
    }

    private IServiceCollection Instance() =>
        new ServiceCollection().AddLogging().AddKvd(_cluster.Endpoints, options => options with { Timeout = s_patience });

    private static async Task<int> WinnersAsync(int callers, Func<int, Task<bool>> call) =>
        (await Task.WhenAll(Enumerable.Range(0, callers).Select(call))).Count(hasWon => hasWon);
}
