using KvStore.Core.Primitives;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Raft;

/// <summary>Compares the queue with a plain list.</summary>
internal sealed class PagedQueueTests
{
    [Test]
    [Slow]
    public void Equals_a_plain_list_and_takes_memory_for_what_is_in_it([Range(1, 10)] int seed)
    {
        var random = new Prng((ulong)seed);
        var (queue, model) = (new PagedQueue<int>(), new List<int>());
        for (var step = 0; step < 200; step++)
        {
            var count = random.Next(1 << random.Next(15));
            switch (random.Next(4))
            {
                case 0:
                    queue.RemoveFirst(count = Math.Min(count, model.Count));
                    model.RemoveRange(0, count);
                    break;
                case 1:
                    queue.RemoveLast(count = Math.Min(count, model.Count));
                    model.RemoveRange(model.Count - count, count);
                    break;
                default:
                    for (var i = 0; i < count; i++)
                    {
                        queue.Add(step + i);
                        model.Add(step + i);
                    }

                    break;
            }

            Enumerable.Range(0, queue.Count).Select(i => queue[i]).SequenceEqual(model).ShouldBeTrue($"step {step}");
            queue.Capacity.ShouldBeLessThanOrEqualTo(model.Count + 2_000);
        }

        Should.Throw<InvariantException>(() => queue[model.Count]);
        Should.Throw<InvariantException>(() => queue.RemoveFirst(model.Count + 1));
    }
}
