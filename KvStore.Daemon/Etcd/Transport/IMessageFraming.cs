using Google.Protobuf;

namespace KvStore.Daemon.Etcd.Transport;

/// <summary>Finds the messages in the body of a request, as its bytes arrive.</summary>
internal interface IMessageFraming
{
    /// <summary>Whether the body may end here.</summary>
    bool IsBetweenMessages { get; }

    /// <summary>How many bytes the current message still lacks, or 0 if that is unknown.</summary>
    int MissingBytes => 0;

    /// <summary>Returns how many of the next bytes belong to the current message.</summary>
    /// <exception cref="Core.Node.Etcd.EtcdException">The message is malformed or too large.</exception>
    int Take(ReadOnlySpan<byte> next, out bool isComplete);

    /// <summary>Decodes all the bytes of a complete message.</summary>
    /// <exception cref="Core.Node.Etcd.EtcdException">The message is malformed.</exception>
    T Parse<T>(ReadOnlySpan<byte> message)
        where T : IMessage<T>, new();
}
