using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Services;

/// <summary>
/// Instances of one service under one host name, with a token that may write a turn. The value "bad" crashes them.
/// </summary>
internal abstract class RollingFixture
{
    private readonly List<BackgroundProcess> _instances = [];

    protected static KvdCluster Cluster => SharedCluster.Secured;

    protected static string Env => $"{SharedCluster.Prefix}env/";

    protected static string TurnKey => $"{SharedCluster.Prefix}rollout";

    protected static string Name => $"rolling-{TestContext.CurrentContext.Test.ID}";

    protected string Token { get; set; } = "";

    [SetUp]
    public void CreateToken()
    {
        Token = Cluster.OutputOf("token", "create", Name, "--prefix", TurnKey, "--read-prefix", SharedCluster.Prefix);
        Put("1");
    }

    [TearDown]
    public void StopInstances()
    {
        foreach (var instance in _instances) instance.Dispose();
        _instances.Clear();
    }

    protected static void Put(string value) => Cluster.Done("put", $"{Env}A", value);

    protected static string Table(Func<string, bool> holds) =>
        Eventually.Holds(() => Cluster.Operate("services", Env).Out, holds);

    protected static string Shows(string text) => Table(table => table.Contains(text, StringComparison.Ordinal));

    protected void Confirm() =>
        Cluster.Done("services", Env, "--min", $"{_instances.Count(one => one.IsRunning)}", "--wait", "2m");

    protected BackgroundProcess Instance(params string[] words)
    {
        _instances.Add(BackgroundProcess.Kvctl(Token, words));
        return _instances[^1];
    }

    protected BackgroundProcess Exec(int number, params string[] options) => Instance([
        "exec", "--env", Env, "--restart-on-change", "--fallback", Cluster.PathOf($"{Name}-{number}"), "--trial", "1s",
        .. options, "--", "sh", "-c", "echo $A$B; [ $A != bad ] || exit 3; exec sleep 600"]);

    protected BackgroundProcess Rolling(int number, params string[] options) =>
        Exec(number, ["--rolling", TurnKey, .. options]);

    protected BackgroundProcess[] Fleet(int size)
    {
        BackgroundProcess[] fleet = [.. Enumerable.Range(0, size).Select(number => Rolling(number))];
        Confirm();
        fleet.ShouldAllBe(instance => instance.Out == "1\n");
        return fleet;
    }
}
