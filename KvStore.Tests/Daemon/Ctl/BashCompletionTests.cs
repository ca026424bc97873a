using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl;

/// <summary>The script for bash, run by bash.</summary>
public sealed class BashCompletionTests
{
    /// <summary>Two nodes. A client has stored a key that a careless shell would run.</summary>
    private const string Cluster = """
        kvctl() {
            case "$*" in
                *members*) printf '%s\n' 'Cluster x' 'ID NAME' '1 n1' '2 n2' ;;
                *scan*) printf '%s\n' 'user/41' 'user/42' 'user:1' 'user:2' 'user/4$(touch /tmp/kvd-was-run)' ;;
            esac
        }
        """;

    [TestCase("", "put get delete add scan batch outcome export import sync copy "
        + "edit history undo rollback conflicts exec watch services lock register run-once cluster op node "
        + "snapshot token explain top du leases doctor check bench repair gc help version schema completion")]
    [TestCase("cl", "cluster")]
    [TestCase("cluster ",
        "init join invite replace leave rebalance rebuild recover acknowledge rotate-key finalize-upgrade status ring members ca new-secret secret")]
    [TestCase("cluster status --w", "--watch --wait")]
    [TestCase("--json get --q", "--quorum")]
    [TestCase("get --consistency ", "fast strong")]
    [TestCase("--endpoints ", "")]
    [TestCase("completion ", "bash fish zsh")]
    [TestCase("node drain ", "n1 n2")]
    [TestCase("cluster recover --lost n", "n1 n2")]
    [TestCase("get user/4", "user/41 user/42")]
    [TestCase("delete a user:", "1 2")]
    [TestCase("lock user/4", "user/41 user/42")]
    [TestCase("lock k -- _kvctl_of", "_kvctl_offer")]
    [TestCase("lock k -- ls --t", "")]
    public async Task Words_offered(string typed, string offered)
    {
        var script = (await CtlRun.OfAsync("completion", "bash")).Out;
        // As bash splits what was typed.
        var words = typed.Replace(":", " : ").Split(' ');
        var test = $"{script}\n{Cluster}\nCOMP_LINE='kvctl {typed}'; COMP_POINT=${{#COMP_LINE}}; "
            + $"COMP_WORDS=(kvctl {string.Join(" ", words.Select(w => $"'{w}'"))}); COMP_CWORD={words.Length}; _kvctl; echo \"${{COMPREPLY[*]}}\"";
        var printed = new ProcessRunner("bash", "--norc", "-c", test).Run().Out.Trim();
        var expected = offered.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        // Behind the words of the command come its options.
        var found = printed.Split(' ', StringSplitOptions.RemoveEmptyEntries).Where(w => typed.Contains("--") || !w.StartsWith('-'));
        found.ShouldBe(expected);
    }
}
