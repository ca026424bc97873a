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
    [TestCase("secrets/db_url", "https://hooks.example/abc", "plain secret")]
    [TestCase("URL", "\0GITCRYPT\0abc", "git-crypt unlock")]
    [TestCase("a.enc", "\0GITCRYPT\0abc", "git-crypt unlock")]
    [TestCase("URL", "\ufeff$ANSIBLE_VAULT;1.1;AES256\n3031", "Ansible Vault")]
    [TestCase("URL", "!vault |\n  $ANSIBLE_VAULT;1.1;AES256", "Ansible Vault")]
    [TestCase("URL", "ENC[AES256_GCM,data:YWJj,type:str]\n", "sops")]
    [TestCase("a.json", "{\"sops\": {\"mac\": \"ENC[AES256_GCM,data:YWJj]\"}}", "sops")]
    [TestCase("secrets.enc.yaml", "sops:\n  mac: ENC[AES256_GCM,data:YWJj]", "sops")]
    [TestCase("URL", "-----BEGIN PGP MESSAGE-----", "OpenPGP")]
    [TestCase("URL", "U2FsdGVkX1+abc", "OpenSSL")]
    [TestCase("URL", "ENC[PKCS7,MIIB]", "eyaml")]
    [TestCase("URL", "encrypted:0123456789012345678901234567890123456789", "dotenvx")]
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
    [TestCase("a.json", AgeFileTests.Binary)]
    [TestCase(".env", AgeFileTests.Binary)]
    [TestCase("notes", "sops writes ENC[AES256_GCM,data:...], and Ansible $ANSIBLE_VAULT;1.1")]
    [TestCase("volume", "encrypted: true")]
    [TestCase("release", "-----BEGIN PGP SIGNED MESSAGE-----")]
    [TestCase("licence.asc", "-----BEGIN PGP MESSAGE-----")]
    [TestCase("shop.sops.yaml", "sops:\n  mac: ENC[AES256_GCM,data:YWJj]")]
    public void A_usual_or_encrypted_file_raises_no_doubt(string name, string content) =>
        Of(name, content).ShouldBeNull();

    [Test]
    public void Deep_JSON_is_valid() => Of("a.json", new string('[', 1000) + new string(']', 1000)).ShouldBeNull();

    private static string? Of(string name, string content) =>
        FileDoubts.Of(name, Encoding.UTF8.GetBytes(content), trims: false);
}
