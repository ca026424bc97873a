using KvStore.Daemon.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Console;

namespace KvStore.Daemon.Commands;

/// <summary>The generic host without anything that looks for files or reflects: signals, lifetime and logging.</summary>
internal static class ServiceHost
{
    public static IHost Build(LogLevel least = LogLevel.Information)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings { DisableDefaults = true });
        builder.Services.Configure<ConsoleLifetimeOptions>(o => o.SuppressStatusMessages = true);
        builder.Logging.SetMinimumLevel(least);
        builder.Logging.AddFilter("Microsoft", LogLevel.Warning);
        builder.Services.AddSingleton<ConsoleFormatter>(new LogLine(forJournal: JournalStream.IsStandardError));

        // A blocked journal must not block the node.
        builder.Logging.AddConsole(o =>
        {
            o.FormatterName = LogLine.FormatterName;
            o.LogToStandardErrorThreshold = LogLevel.Trace;
            o.QueueFullMode = ConsoleLoggerQueueFullMode.DropWrite;
        });
        return builder.Build();
    }
}
