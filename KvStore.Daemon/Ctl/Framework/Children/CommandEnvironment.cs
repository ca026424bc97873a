using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Framework.Children;

/// <summary>Turns the records under some prefixes into the variables of a command. A later prefix wins.</summary>
/// <param name="allowed">The names of --allow.</param>
internal sealed class CommandEnvironment(byte[][] prefixes, IReadOnlyCollection<string> allowed, bool mapsNames)
{
    /// <summary>Half of what Linux usually gives to arguments and variables together, so that a restart cannot fail for lack of room.</summary>
    public const int MaxBytes = 1 << 20;

    /// <summary>The limit of Linux for one NAME=VALUE with its NUL (MAX_ARG_STRLEN).</summary>
    private const int MaxVariableBytes = 128 << 10;

    /// <summary>
    /// With these, the right to write a key would be the right to run code on the host, or to redirect its secrets. A last * stands for any ending.
    /// </summary>
    private static readonly string[] s_reserved =
    [
        // The C library and OpenSSL.
        "LD_*", "GLIBC_TUNABLES", "GCONV_PATH", "LOCPATH", "NLSPATH", "HOSTALIASES", "LOCALDOMAIN", "RES_OPTIONS", "OPENSSL_*", "SSL_CERT_*", "SSLKEYLOGFILE",

        // Shells, and where programs look for others.
        "PATH", "HOME", "TMPDIR", "XDG_*", "SHELL", "SHELLOPTS", "BASHOPTS", "BASH_*", "ENV", "IFS", "CDPATH", "PS4", "PROMPT_COMMAND", "ZDOTDIR",
        "GIT_SSH*", "GIT_CONFIG*", "GIT_EXEC_PATH",

        // Language runtimes.
        "PYTHON*", "PERL5*", "PERLLIB", "RUBYOPT", "RUBYLIB", "GEM_*", "NODE_OPTIONS", "NODE_PATH", "NODE_EXTRA_CA_CERTS", "PHPRC", "PHP_INI_SCAN_DIR",
        "LUA_*", "CLASSPATH", "JAVA_HOME", "JAVA_OPTS", "JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS",
        "DOTNET_*", "COMPlus_*", "CORECLR_*", "ASPNETCORE_HOSTINGSTARTUPASSEMBLIES",

        // systemd and kvctl.
        "CREDENTIALS_DIRECTORY", "NOTIFY_SOCKET", "LISTEN_PID", "LISTEN_FDS", "LISTEN_FDNAMES", "KVCTL_*",
        "LISTEN_PIDFDID",
    ];

    /// <summary>Common settings that match a reserved pattern, but load nothing.</summary>
    private static readonly string[] s_harmless = ["DOTNET_ENVIRONMENT", "PYTHONUNBUFFERED", "PYTHONDONTWRITEBYTECODE"];

    /// <summary>What the encrypted values of the last variables have become. Each is decrypted only once.</summary>
    private Dictionary<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> _encrypted = [];

    public IReadOnlyList<byte[]> Prefixes => prefixes;

    public AgeIdentity? Identity { get; init; }

    /// <summary>Whether the command may start without any variable, or with values that stay encrypted.</summary>
    public bool Insists { get; init; }

    /// <summary>Names all reserved variables, and the options that allow them. Null if there is none.</summary>
    public static KvException? RefusalOfReserved(IEnumerable<string> names)
    {
        var reserved = names.Where(IsReserved).ToList();
        if (reserved.Count == 0) return null;
        var message = $"{Spoken.And(reserved)} can make a program run other code or trust other servers";
        var options = string.Join(' ', reserved.Select(name => $"--allow {name}"));
        return new KvException(KvError.InvalidRequest, message)
        {
            Advice = $"delete such keys, or give {options} if you trust every writer of the prefix",
        };
    }

    /// <summary>Leaves out folders, turns, and the records of a subfolder that is itself one of the prefixes.</summary>
    public ScanRecord[] Select(byte[] prefix, IEnumerable<ScanRecord> records) =>
    [
        .. records.Where(record => !VariableNames.IsFolder(record, prefix) && !TurnKey.Contains(record.Key.Span)
            && !prefixes.Any(
                other => other.Length > prefix.Length && other[^1] == '/' && record.Key.Span.StartsWith(other))),
    ];

    /// <param name="records">Those of each prefix.</param>
    /// <returns>In the order of names. The values are as <see cref="RawArguments.Decode"/> gives them.</returns>
    /// <exception cref="KvException">A record cannot or may not be a variable.</exception>
    public async Task<List<(string Name, string Value)>> OfAsync(
        IEnumerable<IEnumerable<ScanRecord>> records, CancellationToken cancellation)
    {
        var variables = new List<(string Name, string Value)>();
        var encrypted = new Dictionary<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>>(KeyComparer.Instance);
        foreach (var (name, stored) in ByName(records))
        {
            var record = stored;
            var isAge = AgeIdentity.IsEncrypted(stored.Value.Span);
            if (isAge && Identity is not null)
            {
                if (!encrypted.TryGetValue(stored.Value, out var clear))
                    encrypted[stored.Value] = clear = await DecryptAsync(Identity, stored, cancellation);
                record = stored with { Value = clear };
            }
            else if (!Insists && (isAge ? "age" : ForeignCiphertext.Of(stored.Value.Span)?.Tool) is { } tool)
            {
                throw VariableNames.Refusal(
                    stored, $"it is encrypted with {tool}, so {name} would be the ciphertext",
                    (isAge ? $"give {AgeIdentity.OptionName} FILE" : "encrypt it with age")
                    + $", or add {Doubt.OptionName} if the program decrypts it itself");
            }

            // `echo`, an editor and a terminal end a line with a break, which is no part of a port or a password.
            record = record with { Value = SingleLine.Trimmed(record.Value) };
            VariableNames.CheckValue(record);
            RequireRoom(name, record);
            variables.Add((name, RawArguments.Decode(record.Value.Span)));
        }

        _encrypted = encrypted;
        if (variables.Count > 0 || Insists) return variables;
        var names = string.Join(" or ", prefixes.Select(prefix => $"'{ServiceStatus.Text(prefix)}'"));
        throw new KvException(KvError.NotFound, $"no key begins with {names}, so the program would get no variables")
        {
            Advice = $"correct --env or store the keys, or add {Doubt.OptionName} to start it without them",
        };
    }

    private static int BytesOf(string name, in ScanRecord record) => name.Length + record.Value.Length + "=\0".Length;

    private static void RequireRoom(string name, in ScanRecord record)
    {
        if (BytesOf(name, record) <= MaxVariableBytes) return;
        throw VariableNames.Refusal(
            record, $"a variable has at most {MaxVariableBytes >> 10} KiB",
            "move the key, and read it with 'kvctl get'");
    }

    /// <summary>
    /// Returns the records by the names of their variables. It checks the limit against the stored bytes, because the
    /// scan has stopped at that limit and may have left records out.
    /// </summary>
    private SortedDictionary<string, ScanRecord> ByName(IEnumerable<IEnumerable<ScanRecord>> records)
    {
        var (named, total) = (new SortedDictionary<string, ScanRecord>(StringComparer.Ordinal), 0);
        foreach (var (prefix, ofPrefix) in prefixes.Zip(records))
        {
            var names = new VariableNames(prefix, mapsNames) { Decrypts = Identity is not null };
            foreach (var record in ofPrefix)
            {
                if (names.AddName(record) is not { } name) continue;
                named[name] = record;
                total += BytesOf(name, record);
                if (total <= MaxBytes) continue;
                throw VariableNames.Refusal(
                    record, $"with it, the variables have more than {MaxBytes >> 20} MiB",
                    "use a prefix that holds only variables");
            }

            foreach (var record in ofPrefix)
                if (names.SecondNameOf(record) is { } second && !IsReserved(second)) named[second] = record;
        }

        return RefusalOfReserved(named.Keys.Except(allowed)) is { } refusal ? throw refusal : named;
    }

    private async Task<ReadOnlyMemory<byte>> DecryptAsync(
        AgeIdentity identity, ScanRecord record, CancellationToken cancellation)
    {
        if (_encrypted.TryGetValue(record.Value, out var known)) return known;
        try
        {
            return await identity.DecryptAsync(record.Value, cancellation);
        }
        catch (KvException failure)
        {
            throw VariableNames.Refusal(record, failure.Message, failure.Advice);
        }
    }

    private static bool IsReserved(string name) => !s_harmless.Contains(name)
        && s_reserved.Any(pattern => pattern is [.. var start, '*'] ? name.StartsWith(start, StringComparison.Ordinal) : name == pattern);
}
