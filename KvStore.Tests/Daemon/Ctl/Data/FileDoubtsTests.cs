using System.Text;
using KvStore.Daemon.Ctl.Data.Input;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Data;

internal sealed class FileDoubtsTests
{
    [TestCase("a/limits.JSON", "{\"a\": 1,\n}", "line 2")]
    [TestCase("a.json", "", "not JSON")]
    [TestCase("a.json", "{} {}", "not JSON")]
    [TestCase("a.json", "[1", "not JSON")]
    [TestCase("a/.flags.yaml.swo", "", "leftover")]
    [TestCase("#port#", "", "leftover")]
    [TestCase("limits.json.orig", "{}", "leftover")]
    [TestCase(".idea/workspace.xml", "", "leftover")]
    [TestCase("a/.env", "", "local secrets")]
    [TestCase(".env.production", "", "local secrets")]
    [TestCase("settings.local.json", "{}", "local secrets")]
    [TestCase("tls.pem", "-----BEGIN EC PRIVATE KEY-----", "private key")]
    [TestCase("identity.txt", "# created\nAGE-SECRET-KEY-1", "private key")]
    [TestCase("env/DB_PASSWORD", "x", "plain secret")]
    [TestCase("cluster.secret", "x", "plain secret")]
    [TestCase("tokens/ci", "kvd://ci:abc123@host1:7400", "plain secret")]
    [TestCase("prod.env", "A=1\nDB_PASSWORD=x", "plain secret")]
    [TestCase("a", "-----BEGIN AGE ENCRYPTED FILE-----\nYWdl", "truncated")]
    [TestCase("a.yaml", "<<<<<<< HEAD\na: 1\n=======\na: 2\n>>>>>>> main\n", "merge conflict")]
    public void A_doubtful_file_is_recognised(string name, string content, string doubt) =>
        Of(name, content).ShouldNotBeNull().ShouldContain(doubt);

    [TestCase("a.json", "\ufeff 1\r\n")]
    [TestCase("a.jsonl", "{}\n{}")]
    [TestCase("env/DB_PASSWORD", "")]
    [TestCase("url", "https://host:8080/a@b postgres://shop:${PASSWORD}@db")]
    [TestCase("hosts/printer.local", "")]
    [TestCase("shop.env", "A=1")]
    [TestCase(".env.example", "A=")]
    [TestCase(".gitignore", "*.swp")]
    [TestCase("ca.pem", "-----BEGIN CERTIFICATE-----")]
    [TestCase("a.json", "-----BEGIN AGE ENCRYPTED FILE-----\nYWdl\n-----END AGE ENCRYPTED FILE-----\n")]
    [TestCase(".env", "age-encryption.org/v1\n")]
    public void A_usual_or_encrypted_file_raises_no_doubt(string name, string content) =>
        Of(name, content).ShouldBeNull();

    [Test]
    public void Deep_JSON_is_valid() => Of("a.json", new string('[', 1000) + new string(']', 1000)).ShouldBeNull();

    private static string? Of(string name, string content) =>
        FileDoubts.Of(name, Encoding.UTF8.GetBytes(content), trims: false);
}
