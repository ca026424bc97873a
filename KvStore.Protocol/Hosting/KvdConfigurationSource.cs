using Microsoft.Extensions.Configuration;

namespace KvStore.Protocol.Hosting;

/// <summary>The arguments of <c>configuration.AddKvd</c>.</summary>
internal sealed record KvdConfigurationSource(
    string? Connection, string Prefix, bool IsOptional, Action<string> OnProblem, Action<IConfiguration> Validate) : IConfigurationSource
{
    public const string ConnectionKey = "ConnectionStrings:kvd";

    public string? FallbackPath { get; init; }

    public IConfigurationProvider Build(IConfigurationBuilder builder) =>
        new KvdConfigurationProvider(this, KvdHostingExtensions.OptionsOf(Connection ?? ConnectionIn(builder)));

    /// <summary>The builder of the generic host has no values yet, so its other sources are loaded once more. The last counts.</summary>
    private static string? ConnectionIn(IConfigurationBuilder builder)
    {
        if (builder is IConfiguration) return null;

        // A stream can be read only once.
        foreach (var source in builder.Sources.Reverse().Where(source => source is not (KvdConfigurationSource or StreamConfigurationSource)))
        {
            var provider = source.Build(builder);

            // The host needs a chained configuration later, and so it does a source that is its own provider.
            using var owned = source is ChainedConfigurationSource or IConfigurationProvider ? null : provider as IDisposable;
            provider.Load();
            if (provider.TryGet(ConnectionKey, out var connection)) return connection;
        }

        return null;
    }
}
