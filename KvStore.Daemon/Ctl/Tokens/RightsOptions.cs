using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Tokens;

/// <summary>The options that set the rights of a token.</summary>
internal sealed class RightsOptions
{
    /// <param name="write">How the help names the role write.</param>
    public RightsOptions(string write)
    {
        Role = Symbols.Word<AccessRole?>(
            "--role", "ROLE", $"monitor (status only), read, {write}, or backup (read, and save snapshots)",
            "monitor, read, write or backup", TryParseRole, otherwise: null);
        Role.CompletionSources.Clear();
        Role.CompletionSources.Add([.. Enum.GetValues<AccessRole>().Select(TokenText.WordOf)]);
    }

    public Option<AccessRole?> Role { get; }

    public Option<string[]> Prefixes { get; } =
        Symbols.Repeated("--prefix", "PREFIX", "restrict the token to keys with this prefix");

    public Option<string[]> ReadPrefixes { get; } =
        Symbols.Repeated("--read-prefix", "PREFIX", "let the token only read keys with this prefix");

    /// <summary>Returns the token with what the options name. The rest stays.</summary>
    /// <exception cref="UsageException">The role takes no prefixes.</exception>
    /// <exception cref="KvException">No token can have the resulting prefixes.</exception>
    public AccessToken ApplyTo(AccessToken token, ParseResult parse)
    {
        var result = token with
        {
            Role = parse.GetValue(Role) ?? token.Role,
            Prefixes = BytesOf(parse.GetValue(Prefixes)) ?? token.Prefixes,
            ReadPrefixes = BytesOf(parse.GetValue(ReadPrefixes)) ?? token.ReadPrefixes,
        };
        if (result is { Role: AccessRole.Monitor or AccessRole.Backup, Prefixes.Count: > 0 })
        {
            throw new UsageException(
                "--prefix needs the role read or write, because a monitor reads no keys, and a backup all"
                + (token.Prefixes.Count > 0 ? ". --all-keys removes the token's prefixes" : ""));
        }

        // This is the refusal of a node, so that the exit status does not depend on who notices the fault.
        return result.FaultOfPrefixes() is { } fault
            ? throw new KvException(KvError.InvalidRequest, fault, Outcome.NotApplied)
            : result;
    }

    /// <summary>As <see cref="ApplyTo"/>, but a token with only read prefixes gets the role read.</summary>
    public AccessToken Create(AccessToken unlimited, ParseResult parse) =>
        parse.GetValue(Role) is null or AccessRole.Read && BytesOf(parse.GetValue(Prefixes)) is null
        && BytesOf(parse.GetValue(ReadPrefixes)) is { } read
            ? ApplyTo(unlimited with { Role = AccessRole.Read, Prefixes = read }, parse) with { ReadPrefixes = [] }
            : ApplyTo(unlimited, parse);

    /// <summary>Collects the doubts about each prefix that gives the token a new right.</summary>
    public static async Task CheckNewPrefixesAsync(
        KvClient client, AccessToken token, AccessToken? before, CtlContext context)
    {
        context.RetryBriefly();
        var added = token.Prefixes.Except(before?.Prefixes ?? [], KeyComparer.Instance)
            .Union(token.ReadPrefixes.Except(before?.PrefixesFor(writes: false) ?? [], KeyComparer.Instance));
        foreach (var prefix in added) await KeyPrefix.CheckGrantAsync(client, prefix.ToArray(), context);
    }

    public static ReadOnlyMemory<byte>[]? BytesOf(string[]? words) =>
        words is [_, ..] ? [.. words.Select(word => (ReadOnlyMemory<byte>)RawArguments.ToBytes(word))] : null;

    private static bool TryParseRole(string word, out AccessRole? role)
    {
        var isRole = Enum.TryParse(word, ignoreCase: true, out AccessRole parsed) && Enum.IsDefined(parsed);
        role = parsed;
        return isRole && TokenText.WordOf(parsed) == word;
    }
}
