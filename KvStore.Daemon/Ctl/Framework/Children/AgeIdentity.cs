using System.CommandLine;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Secrets;
using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Framework.Children;

/// <summary>The file of --age-identity, with which age decrypts values. No error shows clear text.</summary>
internal sealed class AgeIdentity
{
    public const string OptionName = "--age-identity";

    private readonly PipedProgram _age;
    private readonly string _path;
    private readonly IdentityFile _file;

    private AgeIdentity(PipedProgram age, string path) => (_age, _path, _file) = (age, path, new(path, age));

    public static Option<string?> Option() =>
        Symbols.Text(OptionName, "FILE", "decrypt the values that are encrypted with age, with this identity file");

    /// <summary>Checks the program and the file, so that a mistake shows at once, not at the first secret.</summary>
    /// <returns>Null without a path.</returns>
    /// <exception cref="KvException">One of them is missing.</exception>
    public static AgeIdentity? Of(string? path)
    {
        if (path is null) return null;
        var age = PipedProgram.Find("age") ?? throw Failure(
            $"{OptionName} needs the program age, which is not in PATH", "install it, as with 'apt install age'");
        try
        {
            // A pipe would serve only the first value.
            using var file = InputFile.OpenRead(path);
            if (!file.CanSeek) throw new IOException("it is not a regular file");
            return new AgeIdentity(age, Path.GetFullPath(path));
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // The option may hold the secret key itself by mistake.
            var isKey = path.Contains("AGE-SECRET-KEY-", StringComparison.OrdinalIgnoreCase);
            throw Failure(
                isKey ? $"{OptionName} takes a path, not the key" : $"cannot read '{path}': {failure.Message}",
                $"give {OptionName} a file from 'age-keygen' that this user may read; a unit needs LoadCredential=");
        }
    }

    /// <summary>Whether a value is a file of age, even a damaged one.</summary>
    public static bool IsEncrypted(ReadOnlySpan<byte> value) => AgeFile.Of(value) is not null;

    /// <summary>Returns the clear text of an encrypted value.</summary>
    /// <exception cref="KvException">It is damaged, or is not for this identity.</exception>
    public async Task<byte[]> DecryptAsync(ReadOnlyMemory<byte> value, CancellationToken cancellation)
    {
        var file = AgeFile.Of(value.Span) ?? new AgeFile(value);
        if (file.Damage is { } damage) throw Failure($"cannot decrypt the value: it {damage}", "encrypt the value again");
        try
        {
            if (await _file.KeysAsync(cancellation) is not { } keys)
                return await _age.RunAsync(["--decrypt", "--identity", _path], file.Binary, cancellation);
            using var input = new MemoryFile(file.Binary.Span);
            return await _age.RunAsync(["--decrypt", "--identity", "-", input.Location], keys, cancellation);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw Failure($"cannot decrypt the value: {failure.Message}", AdviceFor(file, failure.Message));
        }
    }

    private string AdviceFor(AgeFile file, string cause)
    {
        if (file.HasPassphrase) return "it has a passphrase: encrypt it for a recipient instead, with 'age -R'";
        if (cause.Contains("passphrase", StringComparison.Ordinal))
            return $"type the passphrase of '{_path}' on a terminal; a service needs an identity without one";
        return cause.Contains("no identity matched", StringComparison.Ordinal)
            ? $"give another identity, or encrypt the value for the recipient that 'age-keygen -y {_path}' prints"
            : $"check that '{_path}' is an identity file, and encrypt the value again if it is damaged";
    }

    private static KvException Failure(string message, string advice) =>
        new(KvError.BadFile, message) { Advice = advice };
}
