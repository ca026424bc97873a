using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Qualification.Overload;

[Slow]
internal sealed class NativeWriterTests
{
    /// <summary><see cref="OverloadScene"/> does this. It would deadlock if it resumed in the receive loop.</summary>
    [Test]
    public async Task A_caller_that_has_awaited_one_answer_can_block_on_the_next()
    {
        var key = SharedCluster.Prefix;
        using var writer = await NativeWriter.ConnectAsync(new Target(SharedCluster.Open.Nodes[0]));
        (await writer.PutAsync(key, [1]).ConfigureAwait(false)).ShouldBe(IHeavyWriter.Acknowledged);
        PutAndBlock().ShouldBe(IHeavyWriter.Acknowledged);

        string PutAndBlock() => writer.PutAsync(key, [2]).WaitAsync(Eventually.Promptly).Result;
    }
}
