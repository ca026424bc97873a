using System.Runtime.CompilerServices;
using KvStore.Protocol.Client;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Protocol.Hosting;

/// <summary>
/// Adds kvd to a host. Unless a method is given a connection, it uses the setting ConnectionStrings:kvd, or else
/// <see cref="KvClientOptions.FromEnvironment"/>.
/// </summary>
public static class KvdHostingExtensions
{
    private const string Name = "kvd";

    /// <summary>
    /// Registers one <see cref="KvClient"/>, also as <see cref="IKvClient"/>. It connects lazily and logs its connections.
    /// A later call replaces an earlier one.
    /// </summary>
    /// <param name="connection">As for <see cref="KvClientOptions.Parse"/>.</param>
    /// <param name="configure">Returns changed options.</param>
    public static IServiceCollection AddKvd(
        this IServiceCollection services, string? connection = null, Func<KvClientOptions, KvClientOptions>? configure = null) =>
        WithClient(services).Replace(ServiceDescriptor.Singleton(provider => CreateClient(provider, connection, configure)));

    /// <summary>Registers an <see cref="IDistributedCache"/> with absolute and sliding expiry, and a client if there is none.</summary>
    /// <param name="prefix">Begins the key of each entry. Keep other records out of it.</param>
    public static IServiceCollection AddKvdCache(this IServiceCollection services, string prefix = "cache/") => WithClient(services)
        .AddSingleton<IDistributedCache>(provider => new KvdCache(provider.GetRequiredService<KvClient>(), prefix, LoggerOf(provider)));

    /// <summary>
    /// Adds a check that is unhealthy if no node answers or a partition has no majority. It is degraded if a member is down, or if configuration from kvd is
    /// not current.
    /// </summary>
    public static IHealthChecksBuilder AddKvd(this IHealthChecksBuilder checks, string name = Name, IEnumerable<string>? tags = null)
    {
        WithClient(checks.Services);
        return checks.Add(new HealthCheckRegistration(
            name, provider => new KvdHealthCheck(provider.GetRequiredService<KvClient>(), provider.GetService<IConfiguration>()), null, tags));
    }

    /// <summary>
    /// Adds the records with a prefix as settings, and reloads them when they change. With the prefix "app/", the key "app/Mail/Host" is the setting
    /// "Mail:Host". While the cluster cannot be followed, or a record is not a valid setting, the last settings stay in effect. Without a majority, the
    /// program starts with the settings of the replicas that answer.
    /// </summary>
    /// <param name="prefix">Ends with a slash.</param>
    /// <param name="connection">As for <see cref="KvClientOptions.Parse"/>.</param>
    /// <param name="optional">Whether the program starts without these settings if they cannot be loaded. They then arrive with a reload.</param>
    /// <param name="onProblem">Is told why the settings are not current. By default, that is written to standard error. It must not throw.</param>
    public static IConfigurationBuilder AddKvd(
        this IConfigurationBuilder configuration, string prefix, string? connection = null, bool optional = false, Action<string>? onProblem = null) =>
        configuration.AddKvd(prefix, validate: _ => { }, connection, optional, onProblem);

    /// <summary>
    /// Adds the records with a prefix as settings, and validates each new version before it takes effect. If that fails, the last good settings
    /// stay, and the health check names the keys that have changed since. At the start, a failure is thrown unless the settings are optional.
    /// </summary>
    /// <param name="validate">Gets only the new settings of this prefix, and throws to refuse them. Binding them to a class checks their types.</param>
    [OverloadResolutionPriority(-1)]
    public static IConfigurationBuilder AddKvd(
        this IConfigurationBuilder configuration, string prefix, Action<IConfiguration> validate, string? connection = null, bool optional = false,
        Action<string>? onProblem = null)
    {
        ArgumentNullException.ThrowIfNull(validate);
        return configuration.Add(SourceOf(configuration, prefix, validate, connection, optional, onProblem));
    }

    /// <summary>The same with an asynchronous validation. Without this overload, an async lambda would end the process with its exception.</summary>
    [OverloadResolutionPriority(-1)]
    public static IConfigurationBuilder AddKvd(
        this IConfigurationBuilder configuration, string prefix, Func<IConfiguration, Task> validate, string? connection = null, bool optional = false,
        Action<string>? onProblem = null)
    {
        ArgumentNullException.ThrowIfNull(validate);
        return configuration.AddKvd(prefix, (IConfiguration next) => validate(next).GetAwaiter().GetResult(), connection, optional, onProblem);
    }

    /// <summary>
    /// Adds the records with a prefix as settings, and saves each valid version in a file. The program starts with that
    /// copy if no node answers, the settings are refused, or the prefix has become empty. A refused token deletes it.
    /// </summary>
    /// <param name="fallback">A file for this prefix alone, in a folder that only this program can write.</param>
    /// <param name="validate">Gets the new settings, or those of the copy, and throws to refuse them.</param>
    [OverloadResolutionPriority(-2)]
    public static IConfigurationBuilder AddKvd(
        this IConfigurationBuilder configuration, string prefix, FileInfo fallback, Action<IConfiguration>? validate = null,
        string? connection = null, bool optional = false, Action<string>? onProblem = null)
    {
        ArgumentNullException.ThrowIfNull(fallback);
        var source = SourceOf(configuration, prefix, validate ?? (_ => { }), connection, optional, onProblem);
        return configuration.Add(source with { FallbackPath = fallback.FullName });
    }

    /// <summary>The same with an asynchronous validation.</summary>
    [OverloadResolutionPriority(-2)]
    public static IConfigurationBuilder AddKvd(
        this IConfigurationBuilder configuration, string prefix, FileInfo fallback, Func<IConfiguration, Task> validate,
        string? connection = null, bool optional = false, Action<string>? onProblem = null)
    {
        ArgumentNullException.ThrowIfNull(validate);
        return configuration.AddKvd(
            prefix, fallback, (IConfiguration next) => validate(next).GetAwaiter().GetResult(), connection, optional, onProblem);
    }

    private static KvdConfigurationSource SourceOf(
        IConfigurationBuilder configuration, string prefix, Action<IConfiguration> validate, string? connection,
        bool optional, Action<string>? onProblem)
    {
        if (!prefix.EndsWith('/')) throw new ArgumentException("the prefix of settings must end with a slash, as in \"app/\"", nameof(prefix));
        connection ??= (configuration as IConfiguration)?[KvdConfigurationSource.ConnectionKey];
        return new KvdConfigurationSource(connection, prefix, optional, onProblem ?? Console.Error.WriteLine, validate);
    }

    private static IServiceCollection WithClient(IServiceCollection services)
    {
        services.TryAddSingleton(provider => CreateClient(provider, null, null));
        services.TryAddSingleton<IKvClient>(provider => provider.GetRequiredService<KvClient>());
        return services;
    }

    private static KvClient CreateClient(IServiceProvider provider, string? connection, Func<KvClientOptions, KvClientOptions>? configure)
    {
        var options = OptionsOf(connection ?? provider.GetService<IConfiguration>()?[KvdConfigurationSource.ConnectionKey]);
        options = configure?.Invoke(options) ?? options;
        return new KvClient(options with { ConnectionChanged = LoggerOf(provider).ConnectionChanged + options.ConnectionChanged });
    }

    internal static KvClientOptions OptionsOf(string? connection) =>
        connection is null ? KvClientOptions.FromEnvironment() : KvClientOptions.Parse(connection);

    private static ILogger LoggerOf(IServiceProvider provider) =>
        (provider.GetService<ILoggerFactory>() ?? NullLoggerFactory.Instance).CreateLogger(KvClient.ActivitySourceName);
}
