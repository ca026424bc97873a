namespace KvStore.Protocol.Client;

/// <summary>Finds the cluster and the token in options and in the environment. kvctl and <see cref="KvClient"/> share these rules.</summary>
/// <remarks>
/// The endpoints come from the option, else from KVCTL_ENDPOINTS. If they are a connection string, it supplies the token. Otherwise the token file does, which
/// comes from the option, else from KVCTL_TOKEN_FILE; its hosts are used unless endpoints are given. The option for a token file also overrides
/// KVCTL_ENDPOINTS. The systemd credential named kvd is used only if none of these is set.
/// </remarks>
internal static class ConnectionSource
{
    public const string EndpointsVariable = "KVCTL_ENDPOINTS";
    public const string TokenFileVariable = "KVCTL_TOKEN_FILE";

    private const string CredentialsVariable = "CREDENTIALS_DIRECTORY";
    private const string CredentialName = "kvd";

    /// <param name="environment">Gives the value of a variable.</param>
    /// <param name="endpoints">The value of --endpoints, if it was given.</param>
    /// <param name="tokenFile">The value of --token-file, if it was given.</param>
    /// <returns>Default options with the endpoints and credentials. Null if nothing names a cluster.</returns>
    /// <exception cref="FormatException">A value is invalid, or a token file cannot be read. The message never shows a secret.</exception>
    public static KvClientOptions? Find(Func<string, string?> environment, string? endpoints = null, string? tokenFile = null)
    {
        if (endpoints is null && tokenFile is null && EmptyVariableOf(environment) is { } empty)
        {
            throw new FormatException(
                $"{empty} is set but empty, so it names no cluster: set it, or unset it to use the default cluster");
        }

        var named = endpoints is not null ? From("--endpoints", endpoints, Parse)
            : tokenFile is null ? From(EndpointsVariable, Variable(EndpointsVariable), Parse)
            : null;
        if (named is { Credentials: not null })
            return tokenFile is null ? named : throw new FormatException("--token-file cannot be used with a connection string in --endpoints");

        var token = tokenFile is not null ? From("--token-file", tokenFile, Read) : From(TokenFileVariable, Variable(TokenFileVariable), Read);
        if (named is not null) return named with { Credentials = token?.Credentials };
        if (token is not null || Variable(CredentialsVariable) is not { } directory) return token;

        // A unit may load credentials for other purposes only.
        var path = Path.Join(directory, CredentialName);
        return Path.Exists(path) ? From($"LoadCredential={CredentialName}", path, Read) : null;

        string? Variable(string name) => environment(name) is { Length: > 0 } value ? value : null;
    }

    /// <summary>Parses a connection string, or a list of HOST:PORT and socket paths separated by commas.</summary>
    /// <exception cref="FormatException">The text is neither. The message never shows a secret.</exception>
    public static KvClientOptions Parse(string text)
    {
        // Docker's --env-file keeps the quotes around a value.
        if (text.Trim() is [('"' or '\'') and var first, .. var quoted, var last] && first == last) text = quoted;
        if (text.TrimStart().StartsWith(ConnectionString.Scheme, StringComparison.Ordinal))
            return OptionsOf(ConnectionString.Parse(text));

        // A comma before a connection string makes it part of a list, whose other hosts must not be dropped.
        if (text.Split(ConnectionString.Scheme) is [var before, _, ..] && !before.TrimEnd().EndsWith(','))
            return OptionsOf(TokenFile.Parse(text));
        return new() { Endpoints = EndpointText.Parse(text, out var error) ?? throw new FormatException(error) };
    }

    /// <summary>A pipeline's missing secret expands to nothing, and the next source may name another cluster.</summary>
    private static string? EmptyVariableOf(Func<string, string?> environment) =>
        (environment(EndpointsVariable), environment(TokenFileVariable)) switch
        {
            ("", _) => EndpointsVariable,
            (null, "") => TokenFileVariable,
            _ => null,
        };

    private static KvClientOptions Read(string path) => OptionsOf(TokenFile.Read(path));

    private static KvClientOptions OptionsOf(ConnectionString cluster) =>
        new() { Endpoints = cluster.Endpoints, Credentials = cluster.Credentials with { TokenName = cluster.Name } };

    private static KvClientOptions? From(string source, string? value, Func<string, KvClientOptions> read)
    {
        try
        {
            return value is null ? null : read(value);
        }
        catch (FormatException wrong)
        {
            throw new FormatException($"{source}: {wrong.Message}", wrong.InnerException);
        }
    }
}
