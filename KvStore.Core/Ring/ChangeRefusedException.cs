using KvStore.Protocol.Messages;

namespace KvStore.Core.Ring;

/// <summary>A cluster cannot be changed like this. The message says why, and what to do instead.</summary>
internal sealed class ChangeRefusedException(string message, KvError code = KvError.InvalidRequest) : Exception(message)
{
    /// <summary><see cref="KvError.NotFound"/> if the request names a node or an operation that does not exist.</summary>
    public KvError Code => code;
}
