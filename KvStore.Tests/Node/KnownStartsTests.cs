using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Primitives;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>Which starts prove that a member ran on a stale clone of its data.</summary>
internal sealed class KnownStartsTests
{
    private static readonly AdmittedStart s_first = Start(number: 1, recovered: 0, durable: 100);
    private static readonly AdmittedStart s_onImage = Start(number: 2, recovered: 60, durable: 80);

    [Test]
    public void Starts_that_found_all_that_was_durable_prove_nothing() =>
        Of(s_first, Start(2, 100, 100), Start(3, 100, 250), Start(7, 300, 300), Start(2, 0, 5) with { Node = new NodeId(2) }).OnOldCopies.ShouldBeEmpty();

    [Test]
    public void The_halves_of_a_proof_meet_in_any_order()
    {
        var (witness, unaware) = (Of(s_first), Of(s_first with { Durable = new Lsn(50) }, s_onImage));
        witness.OnOldCopies.ShouldBeEmpty();
        unaware.OnOldCopies.ShouldBeEmpty();
        witness.Merge(unaware.Starts).OnOldCopies.ShouldBe(["n1"]);
        unaware.Merge(witness.Starts).Starts.ShouldBe(witness.Merge(unaware.Starts).Starts);
        witness.IsWitnessOf(witness.Merge(unaware.Starts)).ShouldBeTrue();
        unaware.IsWitnessOf(unaware.Merge(witness.Starts)).ShouldBeFalse("it went on with the image");
    }

    [Test]
    public void A_later_start_with_a_longer_log_does_not_hide_the_old_copy() =>
        Of(s_first, s_onImage with { Durable = new Lsn(500) }, Start(3, 500, 600)).OnOldCopies.ShouldBe(["n1"]);

    [Test]
    public void Two_starts_with_the_same_number_are_a_proof() =>
        Of(Start(2, 60, 100) with { Boot = s_onImage.Boot + 1 }, s_onImage).OnOldCopies.ShouldBe(["n1"]);

    [Test]
    public void An_acknowledgement_outlasts_merges_and_restarts_but_not_the_next_old_copy()
    {
        var proof = Of(s_first, s_onImage);
        var acknowledged = proof.Acknowledge();
        acknowledged.DiffersFrom(proof).ShouldBeTrue();
        proof.Merge(acknowledged.Starts).OnOldCopies.ShouldBeEmpty();
        var later = acknowledged.Merge([s_onImage with { Durable = new Lsn(90) }]);
        later.DiffersFrom(acknowledged).ShouldBeFalse("progress alone is not worth a write");
        later.Merge([Start(3, 90, 95)]).OnOldCopies.ShouldBeEmpty();
        later.Merge([Start(3, 85, 95)]).OnOldCopies.ShouldBe(["n1"]);
    }

    [Test]
    public void Old_starts_and_old_members_are_dropped_but_proofs_stay()
    {
        var restarts = Enumerable.Range(3, 100).Select(number => Start(number, number * 100, (number * 100) + 1));
        var former = Enumerable.Range(2, 100).Select(node => s_first with { Node = new NodeId((ushort)node) });
        var history = Of([s_first, s_onImage, .. restarts, .. former]).Trim(node => node.Value == 1);
        history.Starts.Length.ShouldBe(2 + KnownStarts.StartsPerNode + KnownStarts.FormerMembers);
        history.OnOldCopies.ShouldBe(["n1"]);
        history.Acknowledge().Trim(node => node.Value == 1).Starts.Length.ShouldBe(KnownStarts.StartsPerNode + KnownStarts.FormerMembers);
    }

    private static KnownStarts Of(params AdmittedStart[] starts) => KnownStarts.Empty.Merge(starts);

    private static AdmittedStart Start(int number, int recovered, int durable) =>
        new(new NodeId(1), "n1", (ulong)number << 32, new Lsn((ulong)recovered), new Lsn((ulong)durable));
}
