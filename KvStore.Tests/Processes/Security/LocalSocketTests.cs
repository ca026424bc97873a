using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Security;

/// <summary>A node also listens on a Unix socket.</summary>
[TestFixture]
[Parallelizable]
internal sealed class LocalSocketTests
{
    private const int MaxClients = 16;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private string _directory = null!;

    [SetUp]
    public void Prepare() => _directory = Directory.CreateTempSubdirectory("kvd-test-").FullName;

    [TearDown]
    public void Remove() => Directory.Delete(_directory, true);

    [Test]
    public async Task It_belongs_to_the_user_and_group_of_the_node_and_works_after_a_kill()
    {
        using var node = new KvdProcess("n1", _directory);
        var path = Path.Combine(node.DataDirectory, "kvd.sock");
        node.Start();
        await Eventually.HoldsAsync(() => AnswersAsync(path));
        File.GetUnixFileMode(path).ShouldBe(UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.GroupWrite);
        Kvctl.Run(path, "get", "key").Error.ShouldContain("not a member of a cluster yet");
        node.Kill();
        File.Exists(path).ShouldBeTrue();
        node.Start();
        await Eventually.HoldsAsync(() => AnswersAsync(path));

        // The node may still be starting, and then it stops by another path.
        node.Stop().ShouldBe(0, node.Log);
        File.Exists(path).ShouldBeFalse(node.Log);
    }

    [Test]
    public async Task Operators_get_in_when_all_connection_slots_are_taken()
    {
        var runtime = Directory.CreateDirectory(Path.Combine(_directory, "run")).FullName;
        using var node = new KvdProcess("n1", _directory,
            new Dictionary<string, string> { ["KVD_NETWORK__MAX_CONNECTIONS"] = $"{MaxClients}", ["RUNTIME_DIRECTORY"] = runtime });
        node.Start();
        var path = Path.Combine(runtime, "kvd.sock");
        await Eventually.HoldsAsync(() => AnswersAsync(path), Timeout);
        var idle = new List<RawConnection>();
        await Eventually.HoldsAsync(async () =>
        {
            if (!await AnswersAsync(node.Endpoint)) return true;
            if (await RawConnection.TryHandshakeAsync(node) is { } next) idle.Add(next); // The slot of the last client may not be free yet.
            return false;
        }, Timeout);
        idle.Count.ShouldBeInRange(MaxClients - 1, MaxClients);
        (await AnswersAsync(path)).ShouldBeTrue();
        idle.ForEach(connection => connection.Dispose());
    }

    [Test]
    public void A_path_that_is_too_long_is_refused_with_the_remedy()
    {
        using var node = new KvdProcess("n1", Path.Combine(_directory, new string('d', 100)));
        node.Launch();
        node.WaitForExit();
        node.ExitCode.ShouldBe(78, node.Log);
        Eventually.Holds(() => node.Log,
            log => log.Contains("the path of a socket at most 107; set a shorter path with node.data_dir (--data-dir)", StringComparison.Ordinal));
    }

    private static async Task<bool> AnswersAsync(string endpoint)
    {
        try
        {
            await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [endpoint], CoordinatorOnly = true });
            return (await client.Admin.StatusAsync(endpoint)).State == NodeState.NotInitialized;
        }
        catch (KvException e) when (e.Code is KvError.Unreachable or KvError.Overloaded)
        {
            return false;
        }
    }
}
