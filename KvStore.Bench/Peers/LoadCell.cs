using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;

namespace KvStore.Bench.Peers;

/// <summary>An operation of a store. `peers` measures it for each number of clients, with and without TLS.</summary>
internal readonly record struct LoadCell(string Store, LoadOperation Operation)
{
    /// <summary>The operation in the store's own words.</summary>
    public string OperationName => (Store, Operation) switch
    {
        ("etcd" or KvdCluster.EtcdName, LoadOperation.StrongPut) => "put",
        ("etcd" or KvdCluster.EtcdName, LoadOperation.QuorumGet) => "linearizable get",
        ("redis" or "valkey", LoadOperation.StrongPut) => "SET + WAIT 1",
        ("redis" or "valkey", LoadOperation.FastPut) => "SET",
        ("redis" or "valkey", LoadOperation.LocalGet) => "GET",
        (_, LoadOperation.StrongPut) => "strong put",
        (_, LoadOperation.FastPut) => "fast put",
        (_, LoadOperation.QuorumGet) => "quorum get",
        _ => "local get",
    };

    public static LoadCell Of(LoadSeries series) => new(series.Cluster.Name, series.Operation);
}
