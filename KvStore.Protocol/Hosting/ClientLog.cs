using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.Logging;

namespace KvStore.Protocol.Hosting;

/// <summary>The events that no exception tells the application.</summary>
internal static partial class ClientLog
{
    public static void ConnectionChanged(this ILogger logger, string address, KvException? failure)
    {
        if (failure is null) Connected(logger, address);
        else CannotConnect(logger, SecretMask.Hide(address), failure.Message);
    }

    [LoggerMessage(3, LogLevel.Warning, "A cache entry was read, but its sliding expiry was not extended: {Reason}")]
    public static partial void NotExtended(this ILogger logger, string reason);

    [LoggerMessage(4, LogLevel.Information, "This instance holds the lock {Key}, with the fencing token {Fence}")]
    public static partial void Leading(this ILogger logger, string key, ulong fence);

    [LoggerMessage(5, LogLevel.Warning, "This instance has stopped leading, and waits for {Key} again: {Reason}")]
    public static partial void NoLongerLeading(this ILogger logger, string key, string reason, Exception? failure);

    [LoggerMessage(1, LogLevel.Information, "Connected to kvd at {Address}")]
    private static partial void Connected(ILogger logger, string address);

    [LoggerMessage(2, LogLevel.Warning, "Cannot connect to kvd at {Address}: {Reason}")]
    private static partial void CannotConnect(ILogger logger, string address, string reason);
}
