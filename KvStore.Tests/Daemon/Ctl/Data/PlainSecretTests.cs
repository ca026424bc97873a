using System.Text;
using KvStore.Daemon.Ctl.Data.Input;
using KvStore.Daemon.Ctl.Shared.Plans;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Data;

/// <summary>Secrets that `sync --strict` must refuse, and look-alikes that it must accept. ¶ is a line break.</summary>
internal sealed class PlainSecretTests
{
    private static readonly string[] s_secretVariables = """
        DB_PASSWORD=k3Jw9-pq7Zt
        DB_PASSWORD=secret
        DB_PASSWORD=123456
        DB_PASSWORD=Correct horse battery staple
        DB_PASSWORD=!k3$Jw(9
        DB_PASSWORD_PROD=hunter2
        db_password=hunter2
        PGPASSWORD=postgres
        SMTP_PASS=abcdefgh
        MYSQL_PWD=root
        JWT_SECRET=keyboard-cat
        GITHUB_TOKEN=abc123def
        STRIPE_KEY=k3Jw9pq7Zt1x
        SECRET_KEY_BASE=0f3a9c1e77b2d4
        VAULT_SECRET_ID=0f3a9c1e-77b2
        AWS_SECRET_ACCESS_KEY=/Jalr4UtnFEMI/K7MDENG
        CACHE_URL=redis://:k3Jw9-pq7Zt@cache:6379
        DATABASE_URL=postgres://shop:hunter2@db/shop
        JDBC=jdbc:postgresql://db/shop?user=shop&password=hunter2
        CONNECTION=Server=db;User Id=shop;Password=hunter2;
        MYSQL=shop:hunter2@tcp(db:3306)/shop
        OPTIONS=-Xmx1g -Ddb.password=hunter2
        CI=glpat-0123456789abcdefghij
        """.Split('\n');

    private static readonly string[] s_harmlessVariables = """
        PASSWORD_MIN_LENGTH=8
        PASSWORD_FILE=/run/x
        PASSWORD_RESET_URL=https://shop.example/reset
        PASSWORD_HASH_ALGORITHM=argon2id
        PASSWORD_REGEX=^[a-z0-9]{8,}
        SECRET_NAME=shop-7f9c4d2b1a
        SECRETS_BACKEND=vault
        ALLOW_EMPTY_PASSWORD=yes
        DB_PASSWORD=
        DB_PASSWORD=$OTHER
        DB_PASSWORD=${DB_PASSWORD:-}
        DB_PASSWORD=$(cat /run/x)
        DB_PASSWORD={{ db_password }}
        DB_PASSWORD=%DB_PASSWORD%
        DB_PASSWORD=<password>
        DB_PASSWORD=changeme
        DB_PASSWORD=CHANGE_ME
        DB_PASSWORD=********
        DB_PASSWORD=/run/secrets/db
        DB_PASSWORD=op://shop/db/password
        DB_PASSWORD=vault:secret/data/shop
        REDIS_PASSWORD=null
        API_KEY=your-api-key
        API_KEY=xxxxxxxx
        API_KEY_HEADER=X-Api-Key
        TOKEN_TTL=3600
        MAX_TOKENS=4096
        SORT_KEY=created_at
        CACHE_KEY=0f3a9c1e77b2d4
        PUBLIC_KEY=k3Jw9pq7Zt1x
        TLS_KEY=certs/server.key
        JWT_SECRET_KEY=%kernel.project_dir%/jwt/private.pem
        PWD=/srv/shop
        GOOGLE_APPLICATION_CREDENTIALS=/etc/shop/account.json
        CACHE_URL=redis://:${PASSWORD}@cache:6379
        DATABASE_URL=postgres://shop@db:5432/shop
        REPOSITORY=ssh://git@host:22/shop.git
        """.Split('\n');

    private static readonly string[] s_secretFiles = """
        db:¶  password: k3Jw9-pq7Zt
        db:¶  - password: 'hunter2' # old
        db: {user: shop, password: postgres}
        password: |¶  hunter2
        environment:¶  - POSTGRES_PASSWORD=hunter2
        - name: DB_PASSWORD¶  value: hunter2
        {"db":{"user":"shop","password":"hunter2"}}
        {¶  "clientSecret": "hunter2"¶}
        {"Default": "Server=db;Password=hunter2"}
        [db]¶password = "hunter2"
        spring.datasource.password=hunter2
        <db><password>hunter2</password></db>
        <db user="shop" password="hunter2"/>
        [{"name": "DB_PASSWORD", "value": "hunter2"}]
        <add key="ApiKey" value="hunter2"/>
        'password' => 'hunter2',
        define('DB_PASSWORD', 'hunter2');
        port 6379¶requirepass hunter2
        Environment="DB_PASSWORD=hunter2"
        Authorization: Bearer k3Jw9pq7Zt1xk3Jw9
        token: k3Jw9-pq7Zt
        """.Split('\n');

    private static readonly string[] s_harmlessFiles = """
        password:¶  min_length: 8
        password: ""¶user: shop
        password: # from the environment
        password: ~
        password: ${DB_PASSWORD}
        password: {{ .Values.password }}
        password: <%= ENV["DB_PASSWORD"] %>
        password: !secret db
        password: *default
        password: $2b$12$0123456789012345678901
        # password: hunter2
        db: {password: null}
        existingSecret: shop-db1
        secretKeyRef:¶  name: shop¶  key: password
        secret: shop-tls-v2
        key: 0f3a9c1e77b2d4
        id-token: write
        SECRET_KEY = env('SECRET_KEY', default=None)
        var wordToken = /\w+\s?/i
        {"input_token": "ExclusiveStartTableName", "output_token": "Jobs[-1].JobId"}
        credentials: same-origin
        {"password": {"type": "string"}, "token": null}
        {"password": "Passwort", "newPassword": "Enter 8 letters", "oldPassword": "密码"}
        {"password": "string", "generate-password": "^1.7.0"}
        password = var.db_password
        password = os.environ["DB_PASSWORD"]
        password = read_password()
        password_encryption = scram-sha-256
        passwd: files systemd
        password required pam_unix.so
        PasswordAuthentication no
        proxy_pass http://shop:8080;
        <input type="password" name="password" value="">
        host=db password= user=shop
        https://shop.example/?password=&user=shop
        Enter your password: it has eight letters.
        """.Split('\n');

    [TestCaseSource(nameof(s_secretVariables))]
    public void A_secret_is_found_in_each_kind_of_source(string line) =>
        DoubtsOf(line).ShouldAllBe(doubt => doubt != null && doubt.Contains("plain secret"));

    [TestCaseSource(nameof(s_harmlessVariables))]
    public void A_look_alike_passes_in_each_kind_of_source(string line) => DoubtsOf(line).ShouldAllBe(doubt => doubt == null);

    [TestCaseSource(nameof(s_secretFiles))]
    public void A_secret_is_found_and_masked_in_the_usual_formats(string text)
    {
        foreach (var file in Saved(text))
        {
            FileDoubts.Of("shop.conf", file, trims: false).ShouldNotBeNull().ShouldContain("plain secret");
            SecretKeys.AreIn(file).ShouldBeTrue();
        }
    }

    [TestCaseSource(nameof(s_harmlessFiles))]
    public void A_look_alike_passes_in_the_usual_formats(string text)
    {
        foreach (var file in Saved(text)) FileDoubts.Of("shop.conf", file, trims: false).ShouldBeNull();
    }

    [TestCase("FEATURE_KEY", "checkout-v2")]
    [TestCase("RENDER_PASS", "second")]
    [TestCase("MAILER", "smtp://mail:25?from=shop@example.com")]
    [TestCase("CSRF_TOKEN", "_csrf")]
    [TestCase("PASSWORD_RESET_SUBJECT", "Your new password")]
    public void A_vague_name_alone_refuses_no_env_file(string name, string value) =>
        FileDoubts.OfVariable(name, Encoding.UTF8.GetBytes(value), findsSecrets: true).ShouldBeNull();

    [TestCase("README.md")]
    [TestCase("database.yml.example")]
    [TestCase("locales/fr.yml")]
    public void Examples_and_translations_pass(string name) =>
        FileDoubts.Of(name, "password: mot de passe"u8.ToArray(), trims: false).ShouldBeNull();

    private static byte[][] Saved(string text)
    {
        var windows = $"\ufeff{text}¶".Replace("¶", "\r\n", StringComparison.Ordinal);
        return [Encoding.UTF8.GetBytes(text.Replace('¶', '\n')), Encoding.UTF8.GetBytes(windows), Encoding.Unicode.GetBytes(windows)];
    }

    /// <summary>As a variable of an env file, as a file of its own, and in an env file within a directory.</summary>
    private static string?[] DoubtsOf(string line)
    {
        var parts = line.Split('=', 2);
        return
        [
            FileDoubts.OfVariable(parts[0], Encoding.UTF8.GetBytes(parts[1]), findsSecrets: true),
            FileDoubts.Of($"env/{parts[0]}", Encoding.UTF8.GetBytes($"{parts[1]}\n"), trims: false),
            FileDoubts.Of("shop.env", Encoding.UTF8.GetBytes($"A=1\n{line}\nB=2\n"), trims: false),
        ];
    }
}
