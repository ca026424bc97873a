using System.Runtime.CompilerServices;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>The caller has cancelled a request. A write that was already sent may still take effect: see <see cref="Outcome"/>.</summary>
public sealed class KvCancelledException : OperationCanceledException
{
    internal KvCancelledException(KvException failure, CancellationToken cancellation)
        : base(failure.Message, failure, cancellation) => Outcome = failure.Outcome;

    /// <summary><see cref="Outcome.None"/> unless the request was a write.</summary>
    public Outcome Outcome { get; }

    /// <summary>Awaits a method that reports cancellation as <see cref="KvError.Cancelled"/>, and throws this exception instead.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    internal static async ValueTask<T> Translate<T>(ValueTask<T> request, CancellationToken cancellation)
    {
        try
        {
            return await request.ConfigureAwait(false);
        }
        catch (KvException failure) when (failure.Code == KvError.Cancelled)
        {
            throw new KvCancelledException(failure, cancellation);
        }
    }
}
