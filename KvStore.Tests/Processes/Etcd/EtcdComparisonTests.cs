using System.Text.RegularExpressions;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Core.Node.Etcd.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Etcd;

/// <summary>kvd and the etcd in PATH get the same random calls, valid or not. Their answers and events must be equal, including every revision.</summary>
[TestFixture]
[Slow]
[Parallelizable]
internal sealed partial class EtcdComparisonTests
{
    private const int Calls = 4000;

    [Test]
    public async Task Random_calls_get_the_answers_of_etcd([Range(1, 3)] int seed)
    {
        using var real = new RealEtcd();
        using var cluster = new KvdCluster(ClusterOptions.Etcd);
        using var expected = new EtcdClient(real.Url);
        using var actual = cluster.Etcd();
        var everything = new WatchCreateRequest { Key = EtcdClient.Bytes("\0"), RangeEnd = EtcdClient.Bytes("\0"), PrevKv = true };
        using var expectedEvents = (await expected.WatchAsync(everything)).Stream;
        using var actualEvents = (await actual.WatchAsync(everything)).Stream;
        var calls = new RandomCalls(seed);
        for (var number = 0; number < Calls; number++)
        {
            var (method, request) = calls.Next();
            var (answer, revision) = await AnswerAsync(expected, method, request);
            (await AnswerAsync(actual, method, request)).Text.ShouldBe(answer, $"call {number}: {method} {request}");
            if (revision <= calls.Revision) continue;
            calls.Revision = revision;
            (await actualEvents.NextAsync()).Events.ToString().ShouldBe((await expectedEvents.NextAsync()).Events.ToString(), $"call {number}: {request}");
        }

        calls.Revision.ShouldBeGreaterThan(Calls / 10);
    }

    private static async Task<(string Text, long Revision)> AnswerAsync(EtcdClient etcd, string method, IMessage request)
    {
        try
        {
            IMessage response = request switch
            {
                RangeRequest range => await etcd.SendAsync(range),
                PutRequest put => await etcd.SendAsync(put),
                DeleteRangeRequest delete => await etcd.SendAsync(delete),
                TxnRequest txn => await etcd.SendAsync(txn),
                LeaseGrantRequest => await etcd.CallAsync<LeaseResponse>(method, request),
                LeaseTimeToLiveRequest => Sorted(await etcd.CallAsync<LeaseTimeToLiveResponse>(method, request)),
                _ => await etcd.CallAsync<EmptyResponse>(method, request),
            };
            var header = (ResponseHeader)response.Descriptor.FindFieldByNumber(1).Accessor.GetValue(response);
            return (Ids().Replace($"{response}", ""), header.Revision);
        }
        catch (RpcException failure)
        {
            return ($"{failure.StatusCode}: {failure.Status.Detail}", 0);
        }
    }

    /// <summary>etcd lists the keys in no order. The time that is left differs.</summary>
    private static LeaseTimeToLiveResponse Sorted(LeaseTimeToLiveResponse lease) => new()
    {
        Header = lease.Header,
        ID = lease.ID,
        TTL = Math.Sign(lease.TTL),
        GrantedTTL = lease.GrantedTTL,
        Keys = { lease.Keys.OrderBy(key => key.ToBase64()) },
    };

    [GeneratedRegex("""(, )?"(clusterId|memberId|raftTerm)": "\d+",? ?""")]
    private static partial Regex Ids();
}
