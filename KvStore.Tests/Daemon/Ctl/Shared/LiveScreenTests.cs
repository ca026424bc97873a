using KvStore.Daemon.Ctl.Shared.Live;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Shared;

internal sealed class LiveScreenTests
{
    [TestCase("one\ntwo\n", 80, 24, "\e[Hone\e[K\r\ntwo\e[K\e[J")]
    [TestCase("one\ntwo\n", 2, 2, "\e[Hon\e[K\r\ntw\e[K\e[J")]
    [TestCase("\e[32mone\e[0m two\n", 5, 2, "\e[H\e[32mone\e[0m t\e[K\e[J")]
    [TestCase("1\n2\n3\n4\n", 80, 3, "\e[H1\e[K\r\n2\e[K\r\n2 more lines need a larger window\e[K\e[J")]
    public void A_picture_covers_the_last_one_and_never_scrolls(string text, int columns, int rows, string picture) =>
        LiveScreen.Picture(text, columns, rows).ShouldBe(picture);
}
