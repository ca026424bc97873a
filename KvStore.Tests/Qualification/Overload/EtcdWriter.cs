using Google.Protobuf;
using Grpc.Core;
using KvStore.Tests.Processes.Etcd;

namespace KvStore.Tests.Qualification.Overload;

/// <summary>Sends puts to the etcd listener, which has only strong writes.</summary>
internal sealed class EtcdWriter(EtcdClient etcd) : IHeavyWriter
{
    /// <summary>Its keys have this prefix, which etcd's clients do not see.</summary>
    public const string Keyspace = "{etcd}";

    public static async Task<IHeavyWriter> ConnectAsync(string url, string token, string secret) =>
        new EtcdWriter(await new EtcdClient(url, new() { EnableMultipleHttp2Connections = true })
            .LogInAsync(token, secret));

    public async Task<string> PutAsync(string key, byte[] value)
    {
        var put = EtcdClient.Put(key[Keyspace.Length..]);
        put.Value = UnsafeByteOperations.UnsafeWrap(value);
        try
        {
            await etcd.SendAsync(put);
            return IHeavyWriter.Acknowledged;
        }
        catch (RpcException failure)
        {
            return failure.Status
                is { StatusCode: StatusCode.ResourceExhausted, Detail: "etcdserver: too many requests" }
                ? IHeavyWriter.Refused
                : $"{failure.StatusCode}: {failure.Status.Detail}";
        }
    }

    public void Dispose() => etcd.Dispose();
}
