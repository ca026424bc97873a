using System.Net;
using System.Net.Sockets;
using System.Text;
using KvStore.Daemon.Ctl.Services.Checks;
using KvStore.Daemon.Input;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Services;

internal sealed class HttpCheckTests
{
    [TestCase(200, null)]
    [TestCase(204, null)]
    [TestCase(301, "the check got status 301")]
    [TestCase(500, "the check got status 500")]
    public async Task Only_a_2xx_of_the_route_itself_passes(int status, string? failure)
    {
        using var server = new TcpListener(IPAddress.Loopback, 0);
        server.Start();
        var checking = RunAsync("http://127.0.0.1:$PORT/${ROUTE}z", $"PORT={((IPEndPoint)server.LocalEndpoint).Port}");
        using var connection = await server.AcceptTcpClientAsync();
        using var request = new StreamReader(connection.GetStream());
        (await request.ReadLineAsync()).ShouldBe("GET /healthz HTTP/1.1");
        await connection.GetStream().WriteAsync(
            Encoding.ASCII.GetBytes($"HTTP/1.1 {status} X\r\nLocation: /ok\r\nContent-Length: 0\r\n\r\n"));
        (await checking).ShouldBe(failure);
    }

    [TestCase("POTR=1", "the check lacks the variable PORT")]
    [TestCase("PORT=secret", "the check has no valid URL")]
    public async Task A_wrong_variable_is_named_without_its_value(string variable, string failure) =>
        (await RunAsync("http://127.0.0.1:$PORT/", variable)).ShouldBe(failure);

    [TestCase("http://localhost:/health")]
    [TestCase("http://")]
    public void What_a_shell_has_left_of_a_URL_is_refused(string url) =>
        Should.Throw<UsageException>(() => HttpCheck.Validated(url));

    private static async Task<string?> RunAsync(string url, string variable) => (await HttpCheck.RunAsync(
        HttpCheck.Validated(url), [Encoding.UTF8.GetBytes(variable), [.. "ROUTE=health"u8]], TimeSpan.FromMinutes(1),
        CancellationToken.None)).Failure;
}
