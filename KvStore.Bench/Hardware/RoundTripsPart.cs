using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Bench.Emulation;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Etcd;
using KvStore.Bench.Peers.Etcd.Wire;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Hardware;

/// <summary>
/// Counts the round trips of a call of etcd's API, with that of the client. Links are slow, and disks have no delay.
/// </summary>
internal static class RoundTripsPart
{
    private static readonly Profile SlowLinks = new("links", default, 25, 25);
    private static readonly ByteString Key = ByteString.CopyFromUtf8("trips");

    public static async Task RunAsync(Testbed bed)
    {
        int leader = await bed.FindLeaderAsync();
        await CountAtAsync(bed, leader, "leader");
        await CountAtAsync(bed, (leader + 1) % ServerCluster.Servers, "follower");
        bed.Hosts.Use(Profile.Cloud);
    }

    private static async Task CountAtAsync(Testbed bed, int server, string place)
    {
        using GrpcChannel channel = EtcdTarget.OpenChannel(bed.EtcdUrls[server], pinned: null);
        var keys = new KV.KVClient(channel);
        var options = new CallOptions(deadline: DateTime.UtcNow.AddSeconds(30), cancellationToken: bed.Cancellation);
        var put = new PutRequest { Key = Key, Value = Key };
        var isAbsent = new Compare { Key = ByteString.CopyFromUtf8("absent"), Target = Compare.Types.CompareTarget.Mod };
        var txn = new TxnRequest { Compare = { isAbsent }, Success = { new RequestOp { RequestPut = put } } };
        await CountAsync("put", () => keys.PutAsync(put, options));
        await CountAsync("txn", () => keys.TxnAsync(txn, options), static reply => reply.Succeeded);
        await CountAsync("grant", () => new Lease.LeaseClient(channel).LeaseGrantAsync(new() { TTL = 600 }, options));
        await CountAsync("linearizable get", () => keys.RangeAsync(new() { Key = Key }, options));
        await CountAsync("serializable get", () => keys.RangeAsync(new() { Key = Key, Serializable = true }, options));

        async Task CountAsync<T>(string name, Func<AsyncUnaryCall<T>> call, Func<T, bool>? isRight = null)
        {
            bed.Hosts.Use(Profile.Instant);
            T first = await call();
            if (isRight?.Invoke(first) == false)
                throw new LoadFailedException($"the {name} has not written");
            bed.Hosts.Use(SlowLinks);
            double ms = await bed.MeasureAsync(async () =>
                Statistics.Median([await TimeAsync(call), await TimeAsync(call), await TimeAsync(call)]));
            bed.Report($"{name} at the {place}: round trips", ms / SlowLinks.RoundTripMs, "trips");
        }
    }

    private static async Task<double> TimeAsync<T>(Func<AsyncUnaryCall<T>> call)
    {
        double startMs = Monotonic.NowMs;
        await call();
        return Monotonic.NowMs - startMs;
    }
}
