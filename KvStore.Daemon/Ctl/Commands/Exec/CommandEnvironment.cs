using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Exec;

/// <summary>Turns the records under a prefix into the variables of a command.</summary>
/// <param name="allowed">The names of --allow.</param>
internal sealed class CommandEnvironment(byte[] prefix, IReadOnlyCollection<string> allowed)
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
    ];

    /// <summary>Common settings that match a reserved pattern, but load nothing.</summary>
    private static readonly string[] s_harmless = ["DOTNET_ENVIRONMENT", "PYTHONUNBUFFERED", "PYTHONDONTWRITEBYTECODE"];

    public byte[] Prefix => prefix;

    /// <returns>The values are as <see cref="RawArguments.Decode"/> gives them.</returns>
    /// <exception cref="KvException">A record cannot or may not be a variable.</exception>
    public List<(string Name, string Value)> Of(IEnumerable<ScanRecord> records)
    {
        var (variables, total) = (new List<(string, string)>(), 0);
        foreach (var record in records)
        {
            if (RecordVariable.NameOf(record, prefix) is not { } name) continue;
            if (IsReserved(name) && !allowed.Contains(name))
            {
                throw RecordVariable.Refusal(
                    record, $"{name} can make a program run other code or trust other servers",
                    $"delete the key, or give --allow {name} if you trust every writer of this prefix");
            }

            var bytes = name.Length + record.Value.Length + "=\0".Length;
            if (bytes > MaxVariableBytes)
                throw RecordVariable.Refusal(record, $"a variable has at most {MaxVariableBytes >> 10} KiB", "move the key, and read it with 'kvctl get'");
            if ((total += bytes) > MaxBytes)
                throw RecordVariable.Refusal(record, $"with it, the variables have more than {MaxBytes >> 20} MiB", "use a prefix that holds only variables");
            variables.Add((name, RawArguments.Decode(record.Value.Span)));
        }

        return variables;
    }

    private static bool IsReserved(string name) => !s_harmless.Contains(name)
        && s_reserved.Any(pattern => pattern is [.. var start, '*'] ? name.StartsWith(start, StringComparison.Ordinal) : name == pattern);
}
