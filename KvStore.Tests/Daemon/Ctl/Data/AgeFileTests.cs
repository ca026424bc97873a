using System.Text;
using CsCheck;
using KvStore.Daemon.Ctl.Data.Input;
using KvStore.Daemon.Input;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Data;

internal sealed class AgeFileTests
{
    /// <summary>It has the structure of a file of age, but no identity decrypts it.</summary>
    public const string Binary = "age-encryption.org/v1\n-> X25519 a\nb" + Tail;

    private const string Tail = "\n--- 0123456789012345678901234567890123456789012\n01234567890123456789012345678901";

    public static string Armor { get; } =
        System.Security.Cryptography.PemEncoding.WriteString("AGE ENCRYPTED FILE", Encoding.ASCII.GetBytes(Binary)) + "\n";

    [Test]
    public void Armor_is_read_as_editors_and_shells_leave_it()
    {
        var files =
            from lineEnd in (string[])["\n", "\r\n", "\r", " ", "", " \n  ", "\n\n", @"\n"]
            from around in (string[])["", "\n", "\""]
            from mark in (string[])["", "\ufeff"]
            from encoding in (Encoding[])[Encoding.UTF8, Encoding.Unicode, Encoding.BigEndianUnicode, Encoding.UTF32]
            select encoding.GetBytes(mark + around + Armor.ReplaceLineEndings(lineEnd) + around);
        foreach (var file in files)
        {
            Encoding.ASCII.GetString(AgeFile.Of(file).ShouldNotBeNull().Binary.Span).ShouldBe(Binary);
            FileDoubts.Of("password.json", file, trims: true).ShouldBeNull();
        }
    }

    [Test]
    public void A_file_that_no_identity_can_decrypt_is_doubtful()
    {
        string[] texts =
        [
            Armor + Armor, $"# the password\n{Armor}", Armor.Remove(50, 1), Armor.Remove(35, 65), Armor[..^9],
            Binary[..^1], $"\ufeff{Binary}", Binary.ReplaceLineEndings("\r\n"), "age-encryption.org/v1\n-> scrypt a 18\nb" + Tail,
        ];
        foreach (var text in texts)
            FileDoubts.Of("URL", Encoding.UTF8.GetBytes(text), trims: false).ShouldNotBeNull(text).ShouldContain(": encrypt");
    }

    [Test]
    public void A_document_with_armor_in_a_field_is_an_ordinary_value()
    {
        foreach (var text in (string[])[$"password: |\n{Armor}".ReplaceLineEndings("\n  "), $"DB_PASSWORD='{Armor}'"])
        {
            AgeFile.Of(Encoding.UTF8.GetBytes(text)).ShouldBeNull();
            FileDoubts.Of("shop.conf", Encoding.UTF8.GetBytes(text), trims: false).ShouldBeNull();
        }
    }

    [Test]
    public void Changed_armor_has_either_content_or_a_damage() =>
        Gen.Select(Gen.Int[34, Armor.Length - 1], Gen.Byte).Sample((place, value) =>
        {
            var bytes = Encoding.ASCII.GetBytes(Armor);
            bytes[place] = value;
            var file = AgeFile.Of(bytes).ShouldNotBeNull();
            file.Binary.IsEmpty.ShouldBe(file.Damage is not null);
        }, iter: 5_000);
}
