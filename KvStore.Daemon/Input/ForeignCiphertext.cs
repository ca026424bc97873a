using System.Text.RegularExpressions;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Input;

/// <summary>What another tool than age has encrypted. kvctl cannot decrypt it.</summary>
/// <param name="Command">The command that decrypts it.</param>
internal sealed partial record ForeignCiphertext(string Tool, string Command)
{
    public static readonly ForeignCiphertext GitCrypt = new("git-crypt", "git-crypt unlock");
    public static readonly ForeignCiphertext Sops = new("sops", "sops --decrypt");

    private const int HeadBytes = 1024;

    private static readonly ForeignCiphertext s_ansible = new("Ansible Vault", "ansible-vault decrypt");
    private static readonly ForeignCiphertext s_pgp = new("OpenPGP", "gpg --decrypt");

    private static readonly (string Start, ForeignCiphertext Kind)[] s_starts =
    [
        ("ENC[AES256_GCM,", Sops),
        ("$ANSIBLE_VAULT;", s_ansible),
        ("!vault |", s_ansible),
        ("-----BEGIN PGP MESSAGE-----", s_pgp),
        ("ENC[PKCS7,", new("eyaml", "eyaml decrypt")),
        ("Salted__", new("OpenSSL", "openssl enc -d")),
        ("U2FsdGVkX1", new("OpenSSL or transcrypt", "openssl enc -d -a")),
    ];

    /// <summary>The end of a sentence about the file or the variable.</summary>
    public string Doubt => $"is encrypted with {Tool}, which kvctl cannot decrypt: run '{Command}' first";

    /// <summary>Recognises a value that is ciphertext as a whole, or a document of sops.</summary>
    public static ForeignCiphertext? Of(ReadOnlySpan<byte> value) =>
        AtStartOf(value) ?? (SopsMac().IsMatch(TextFile.Searchable(value)) ? Sops : null);

    public static ForeignCiphertext? AtStartOf(ReadOnlySpan<byte> value)
    {
        if (value.StartsWith("\0GITCRYPT\0"u8)) return GitCrypt;
        if (IsPgpSessionKey(value)) return s_pgp;
        var head = TextFile.Searchable(value[..Math.Min(value.Length, HeadBytes)]).TrimStart().TrimStart('"', '\'');
        if (DotenvxValue().IsMatch(head)) return new("dotenvx", "dotenvx decrypt");
        return Array.Find(s_starts, known => head.StartsWith(known.Start, StringComparison.Ordinal)).Kind;
    }

    /// <summary>gpg's first packet, for a passphrase, ECDH or RSA. Other binary files must not match by chance.</summary>
    private static bool IsPgpSessionKey(ReadOnlySpan<byte> value) => value
        is [0x8C, 0x0D, 4, _, 3, ..]
        or [0x84, _, 3, _, _, _, _, _, _, _, _, 18, ..]
        or [0x85, 1 or 2, _, 3, _, _, _, _, _, _, _, _, 1, ..];

    /// <summary>sops adds an encrypted MAC to YAML, JSON, INI and environment files.</summary>
    [GeneratedRegex("""mac"? *[:=] *["']?ENC\[AES256_GCM,data:""")]
    private static partial Regex SopsMac();

    [GeneratedRegex("^encrypted:[A-Za-z0-9+/]{40}")]
    private static partial Regex DotenvxValue();
}
