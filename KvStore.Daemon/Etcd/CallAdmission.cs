using KvStore.Core.Io;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Primitives;
using KvStore.Daemon.Etcd.Transport;
using KvStore.Daemon.Listeners;

namespace KvStore.Daemon.Etcd;

/// <summary>
/// Refuses excess writes before they are read, by the same rules as a primary. Calls also queue for the thread pool,
/// which no primary sees, and thousands of open calls leave the processors to the garbage collector. Any thread.
/// </summary>
internal sealed class CallAdmission(IListenerHost host, IClock clock)
{
    /// <summary>The listener absorbs a burst of this many calls, even if they are late.</summary>
    private const int MaxBurst = 1_024;

    private readonly Lock _gate = new();
    private readonly WriteBacklog _backlog = new(new Prng(0));
    private int _calls;

    /// <summary>Runs a method, or sets <see cref="EtcdExchange.IsShed"/>.</summary>
    public async Task ServeAsync(EtcdBackend node, EtcdExchange exchange, EtcdMethod method)
    {
        if (TryAdmit(exchange, method) is not { } ticket)
        {
            exchange.IsShed = true;
            host.NoteShedding();
            host.NoteOverload("too many writes are queued at the etcd listener");
            return;
        }

        var isDone = false;
        try
        {
            await method.Serve(node, exchange);
            isDone = !exchange.IsShed;
        }
        finally
        {
            End(ticket, isDone);
        }
    }

    /// <summary>Notes a sign of overload, and returns false while that may still be a burst.</summary>
    public bool HasLastingOverload(EtcdConnection connection)
    {
        connection.Overload.Note(clock.BootTimeNs);
        return connection.Overload.IsSustained(clock.BootTimeNs) || Volatile.Read(ref _calls) > MaxBurst;
    }

    private WriteBacklog.Ticket? TryAdmit(EtcdExchange exchange, EtcdMethod method)
    {
        var flow = WriteFlow.Of(exchange.Connection.Host, exchange.Login?.Principal?.Author, method.Name != "KV/DeleteRange");
        lock (_gate)
        {
            var nowNs = clock.BootTimeNs;
            _backlog.BaseWriteNs = host.BaseWriteNs;
            if (_backlog.Refuses(flow, bytes: 0, nowNs) && HasLastingOverload(exchange.Connection)) return null;
            var ticket = _backlog.TicketFor(flow, bytes: 0, nowNs);
            _backlog.Add(ticket);
            _calls++;
            return ticket;
        }
    }

    private void End(in WriteBacklog.Ticket ticket, bool isDone)
    {
        lock (_gate)
        {
            _calls--;
            if (isDone) _backlog.Complete(ticket, clock.BootTimeNs);
            else _backlog.Remove(ticket);
        }
    }
}
