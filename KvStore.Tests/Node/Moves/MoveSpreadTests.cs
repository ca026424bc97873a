using KvStore.Core.Primitives;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node.Moves;

internal sealed class MoveSpreadTests
{
    /// <summary>All ways to put six nodes into three zones, all targets for the first three, and learners that catch up in any order.</summary>
    [Test]
    public void No_zone_has_more_voters_during_a_move_than_before_or_after_it()
    {
        var random = new Prng(1);
        int[] before = [1, 2, 3];
        int[][] targets = [[1, 2, 4], [1, 4, 5], [3, 5, 4], [4, 5, 6], [6, 4, 5]];
        for (var labels = 0; labels < 729; labels++)
        {
            int ZoneOf(int node) => labels / (int)Math.Pow(3, node - 1) % 3;
            foreach (var after in targets)
            {
                var script = new MoveScript { ZoneOf = node => $"{ZoneOf(node.Value)}", Wanted = [.. after.Select(node => new NodeId((ushort)node))] };
                script.Begin(before);
                while (script.TakeStep() is not null || CatchUpOne(script, random))
                {
                    foreach (var (zone, voters) in script.Group.Voters.CountBy(voter => ZoneOf(voter.Node.Value)))
                        voters.ShouldBeLessThanOrEqualTo(Math.Max(before.Count(node => ZoneOf(node) == zone), after.Count(node => ZoneOf(node) == zone)));
                }

                script.Run("step").ShouldBe("settled\n");
            }
        }
    }

    private static bool CatchUpOne(MoveScript script, Prng random)
    {
        var learners = script.Group.Learners;
        if (!learners.IsEmpty) script.Run($"copied {learners[random.Next(learners.Length)].Node.Value}");
        return !learners.IsEmpty;
    }
}
