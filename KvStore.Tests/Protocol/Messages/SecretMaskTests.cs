using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Messages;

internal sealed class SecretMaskTests
{
    private const string Hex = "5f1c0e7a9b3d42c8a6e1f0d97b2c4e83";
    private const string Pin = "9xLWPFpXJIiSmWN8d2K7jih6G5GYJJw1r6lHktmWhbI";
    private const string Line = $"kvd://shop:{Hex}@127.0.0.1:1/{Pin}";

    [TestCase(Line, $"kvd://shop:***@127.0.0.1:1/{Pin}")]
    [TestCase($"/home/kvd:/shop:{Hex}@a", "/home/kvd:/shop:***@a")]
    [TestCase($"kvd%3A%2F%2Fshop%3A{Hex}%40a", "kvd%3A%2F%2Fshop%3A***%40a")]
    [TestCase("'kvd://shop:5f1c0e7a9...'", "'kvd://shop:***...'")]
    [TestCase($"shop:{Hex}, --{Hex}, a={Hex}{Hex}", "shop:5f1c***, --5f1c***, a=5f1c***")]
    [TestCase($"no file '/my home/{Hex}'", "no file '/my home/5f1c***'")]
    [TestCase($"kvd-join:a:1/{Pin}/{Hex}", $"kvd-join:a:1/{Pin}/***")]
    [TestCase($"'{Pin}='", "'***'")]
    [TestCase("/tmp/AGE-SECRET-KEY-1QQPQZRFR7ZZ2WCV", "/tmp/AGE-SECRET-KEY-***")]
    public void A_secret_is_hidden(string text, string shown)
    {
        SecretMask.Hide(text).ShouldBe(shown);
        SecretMask.Hide(shown).ShouldBe(shown);
    }

    [TestCase($"'user/{Hex}', {{etcd}}/blobs/{Hex}{Hex} and job-{Hex}")]
    [TestCase($"this node belongs to cluster {Hex}, not {Hex}; trace {Hex}")]
    [TestCase($"--cluster-id {Hex} --cursor {Pin}= --request-id 1795360600000:{Hex}")]
    [TestCase($"commit {Hex}01234567, lease 5f1c0e7a9b3d42c8, id 5f1c0e7a-9b3d-42c8-a6e1-f0d97b2c4e83")]
    [TestCase($"/var/lib/docker/volumes/{Hex}{Hex}/_data")]
    [TestCase("user:507f1f77bcf86cd799439011: not found")]
    [TestCase($"to undo what was written: kvctl undo ad6e3e780e82 --prefix 'user:{Hex}/' --skip-incomplete")]
    [TestCase($"kvctl outcome 1795360600000:a --key 'job:{Hex}'")]
    [TestCase($"for all of them, use \"kvctl history show --prefix '{Hex}/'\"")]
    [TestCase("99999999999999999999999999999999 is too large")]
    [TestCase("copy all of kvd://NAME:SECRET@HOSTS/KEY")]
    public void Ordinary_keys_and_ids_stay(string text) => SecretMask.Hide(text).ShouldBe(text);

    [Test]
    public async Task No_variable_is_repeated_if_it_has_a_secret(
        [Values("KVCTL_ENDPOINTS", "KVCTL_TOKEN_FILE", "KVCTL_CONSISTENCY", "KVCTL_MANUAL")] string variable)
    {
        string[] values = [Hex, $"shop:{Hex}", $"a:1,{Line}", Uri.EscapeDataString(Line), Base64(Line), Base64(Hex)];
        foreach (var value in values)
        {
            var run = await CtlRun.OfAsync(["version"], new() { [variable] = value });
            run.Error.ShouldStartWith($"kvctl: {variable}: ");
            foreach (var part in (string[])[Hex[4..12], Base64(Line)[16..24], Base64(Hex)[8..16]])
                run.Error.ShouldNotContain(part);
        }

        static string Base64(string text) => Convert.ToBase64String(Encoding.UTF8.GetBytes(text));
    }

    [Test]
    public async Task No_exception_of_the_client_has_a_secret()
    {
        Exception[] failures =
        [
            Should.Throw<FormatException>(() => ConnectionSource.Find(_ => null, tokenFile: Hex)),
            Should.Throw<FormatException>(() => WireRevision.Parse(Line)),
            await Should.ThrowAsync<Exception>(async () => await KvClient.ConnectAsync(Hex)),
            await Should.ThrowAsync<Exception>(
                async () => await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [$"shop:{Hex}"] })),
        ];
        foreach (var failure in failures) failure.ToString().ShouldNotContain(Hex[4..12]);
    }
}
