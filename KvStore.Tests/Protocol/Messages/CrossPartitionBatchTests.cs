using System.Text;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Messages;

internal sealed class CrossPartitionBatchTests
{
    [TestCase("shop/a", "shop/b", "'{shop}/a' and '{shop}/b'")]
    [TestCase("shop/a", "{shop}/b", "'{shop}/a' and '{shop}/b'")]
    [TestCase("user:1", "mail:1", "'{user}:1' and '{user}/mail:1'")]
    [TestCase("{a}/1", "{b}/1", "'{a}/1' and '{a}/{b}/1'")]
    [TestCase("{}/1", "/b\n", @"'{app}/{}/1' and '{app}//b\x0a'")]
    public void The_message_spells_both_keys_with_one_tag(string one, string other, string spelling) =>
        CrossPartitionBatch.Message(Encoding.UTF8.GetBytes(one), Encoding.UTF8.GetBytes(other)).ShouldEndWith($"as in {spelling}");
}
