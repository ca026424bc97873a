using System.Security.Cryptography;
using System.Text;
using KvStore.Daemon.Config;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Config;

internal sealed class CertificateFilesTests
{
    [TestCase("as written")]
    [TestCase("the root first")]
    [TestCase("one file")]
    [TestCase("no line breaks between blocks")]
    [TestCase("joined Windows files")]
    [TestCase("UTF-16")]
    [TestCase("comments")]
    [TestCase("RSA")]
    [TestCase("P-384")]
    public void Usual_forms_are_accepted(string form)
    {
        using var pem = new PemFiles();
        if (form == "RSA") pem.Renew(RSA.Create(2048));
        if (form == "P-384") pem.Renew(ECDsa.Create(ECCurve.NamedCurves.nistP384));
        var text = form switch
        {
            "the root first" => pem.Root + pem.Intermediate + pem.Leaf,
            "one file" => pem.Key + pem.Leaf + pem.Intermediate,
            "no line breaks between blocks" => pem.Leaf.TrimEnd() + pem.Intermediate.TrimEnd(),
            "joined Windows files" => $"\uFEFF{pem.Leaf}\uFEFF{pem.Intermediate}".ReplaceLineEndings("\r\n"),
            "comments" => $"Bag Attributes\nsubject=CN = kv.example\n{pem.Leaf}\n# the issuer\n{pem.Intermediate}",
            _ => pem.Leaf + pem.Intermediate,
        };
        File.WriteAllText(pem.CertificatePath, text, form == "UTF-16" ? Encoding.Unicode : new UTF8Encoding());
        var (certificate, intermediates) = CertificateFiles.Read(pem.CertificatePath, form == "one file" ? pem.CertificatePath : pem.KeyPath).Parse();
        (certificate.Subject, certificate.HasPrivateKey).ShouldBe(("CN=kv.example", true));
        intermediates.Select(other => other.Subject).ShouldContain("CN=intermediate");
    }

    [TestCase("missing", "No such file")]
    [TestCase("empty", "it is empty")]
    [TestCase("a pipe", "not a regular file")]
    [TestCase("DER", "it is binary")]
    [TestCase("the key", "no PEM certificate")]
    [TestCase("cut off", "cut off")]
    [TestCase("corrupt", "corrupt")]
    public void A_bad_certificate_file_is_refused(string kind, string reason)
    {
        using var pem = new PemFiles();
        File.Delete(pem.CertificatePath);
        if (kind == "a pipe") new ProcessRunner("mkfifo", pem.CertificatePath).Output();
        else if (kind == "DER") File.WriteAllBytes(pem.CertificatePath, Convert.FromBase64String(pem.Leaf[PemEncoding.Find(pem.Leaf).Base64Data]));
        else if (kind != "missing")
        {
            File.WriteAllText(pem.CertificatePath, kind switch
            {
                "the key" => pem.Key,
                "cut off" => pem.Leaf + pem.Intermediate[..200],
                "corrupt" => PemEncoding.WriteString("CERTIFICATE", new byte[99]),
                _ => "",
            });
        }

        RefusalOf(pem).ShouldSatisfyAllConditions(
            message => message.ShouldStartWith($"tls.cert_file = {pem.CertificatePath} cannot be used"), message => message.ShouldContain(reason));
    }

    [TestCase("another key", "not the key of any certificate")]
    [TestCase("the certificate", "no PEM key")]
    [TestCase("two keys", "more than one key")]
    [TestCase("encrypted", "passphrase")]
    [TestCase("cut off", "cut off")]
    [TestCase("weak", "at least 2048 bits")]
    public void A_bad_key_file_is_refused(string kind, string reason)
    {
        using var pem = new PemFiles();
        using var other = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        if (kind == "weak") pem.Renew(ECDsa.Create(ECCurve.CreateFromFriendlyName("secp224r1")));
        File.WriteAllText(pem.KeyPath, kind switch
        {
            "another key" => other.ExportECPrivateKeyPem(),
            "the certificate" => pem.Leaf,
            "two keys" => pem.Key + other.ExportECPrivateKeyPem(),
            "encrypted" => other.ExportEncryptedPkcs8PrivateKeyPem("word", new PbeParameters(PbeEncryptionAlgorithm.Aes128Cbc, HashAlgorithmName.SHA256, 1)),
            "cut off" => pem.Key[..100],
            _ => pem.Key,
        });
        RefusalOf(pem).ShouldSatisfyAllConditions(
            message => message.ShouldStartWith($"tls.key_file = {pem.KeyPath} cannot be used"), message => message.ShouldContain(reason));
    }

    private static string RefusalOf(PemFiles pem) =>
        Should.Throw<ConfigException>(() => CertificateFiles.Read(pem.CertificatePath, pem.KeyPath).Parse()).Message;
}
