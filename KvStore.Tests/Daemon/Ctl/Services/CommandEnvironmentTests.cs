using System.Diagnostics;
using System.Text;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Services;

internal sealed class CommandEnvironmentTests
{
    [Test]
    public void Many_variables_replace_the_inherited_ones_in_linear_time()
    {
        const int Count = 200_000;
        List<byte[]> variables = [.. "V1=old V1=twice V=a=b V2 GONE=1".Split(' ').Select(Encoding.UTF8.GetBytes)];
        var watch = Stopwatch.StartNew();
        ChildProcess.Set(variables, [("GONE", null), .. Enumerable.Range(0, Count).Select(i => ($"V{i}", "new"))]);
        watch.Elapsed.ShouldBeLessThan(TimeSpan.FromSeconds(20), "a pass for each variable takes minutes");
        variables.Take(4).Select(Encoding.UTF8.GetString).ShouldBe(["V=a=b", "V2", "V0=new", "V1=new"]);
        variables.Count.ShouldBe(Count + 2);
    }

    [Test]
    public void Usual_and_allowed_names_pass_and_a_folder_of_Consul_is_skipped()
    {
        string[] names = ["PORT", "_a1", "LISTEN_ADDRESS", "PATH_PREFIX", "DOTNET_ENVIRONMENT", "HOME"];
        Of([Record("", ""), Record("db/", ""), .. names.Select(name => Record(name, "x"))])
            .ShouldBe(names.Select(name => (name, "x")), ignoreOrder: true);
    }

    [TestCase("", "secret", "no variable name")]
    [TestCase("1A", "secret", "no variable name")]
    [TestCase("A=B", "secret", "no variable name")]
    [TestCase("PATH\0", "secret", "no variable name")]
    [TestCase("A", "secret\0", "NUL byte")]
    [TestCase("LD_AUDIT", "secret", "run other code")]
    [TestCase("PATH", "secret", "run other code")]
    [TestCase("DOTNET_STARTUP_HOOKS", "secret", "run other code")]
    [TestCase("KVCTL_ENDPOINTS", "secret", "run other code")]
    public void A_refusal_does_not_show_the_value(string name, string value, string reason)
    {
        var message = Should.Throw<KvException>(() => Of([Record(name, value)])).Message;
        message.ShouldContain(reason);
        message.ShouldNotContain("secret");
    }

    [Test]
    public void The_limits_of_Linux_are_checked_before_a_start()
    {
        var longest = new string('x', (128 << 10) - "A=\0".Length);
        Of("ABCDEFGH".Select(name => Record($"{name}", longest))).Count.ShouldBe(8);
        Should.Throw<KvException>(() => Of([Record("AB", longest)])).Message.ShouldContain("at most 128 KiB");
        Should.Throw<KvException>(() => Of("ABCDEFGHI".Select(name => Record($"{name}", longest)))).Message.ShouldContain("more than 1 MiB");
    }

    [Test]
    public void A_refusal_has_all_options_that_are_needed()
    {
        Should.Throw<KvException>(() => Of([Record("ENV", "1"), Record("HOME", "1"), Record("JAVA_OPTS", "1")]))
            .Advice.ShouldContain("give --allow ENV --allow JAVA_OPTS if");
        Should.Throw<KvException>(() => Of([Record("db-host", "1")])).Advice.ShouldContain("--map-names");
    }

    [TestCase("ld-preload", "LD_PRELOAD can make")]
    [TestCase("db.host", "it would be DB_HOST, and so would 'db-host'")]
    [TestCase("größe", "no variable name")]
    public void A_mapped_name_is_checked_too(string name, string reason) =>
        Should.Throw<KvException>(() => Of([Record("db-host", "1"), Record(name, "2")], mapsNames: true))
            .Message.ShouldContain(reason);

    private static List<(string Name, string Value)> Of(IEnumerable<ScanRecord> records, bool mapsNames = false) =>
        new CommandEnvironment(["env/"u8.ToArray()], ["HOME"], mapsNames)
            .OfAsync([records], CancellationToken.None).GetAwaiter().GetResult();

    private static ScanRecord Record(string name, string value) => new(Encoding.UTF8.GetBytes($"env/{name}"), Encoding.UTF8.GetBytes(value), default, null);
}
