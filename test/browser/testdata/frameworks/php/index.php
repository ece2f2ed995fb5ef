<?php
$path = parse_url($_SERVER['REQUEST_URI'], PHP_URL_PATH);
if (str_starts_with($path, '/static/')) return false;

// PHP's built-in server lacks this function of PHP-FPM. The substitute sends only the headers.
function fastcgi_finish_request(): void
{
    flush();
}

require 'live.php';
require 'guide/start.php';
require 'guide/csrf.php';

if ($_SERVER['REQUEST_METHOD'] === 'POST' && ($_POST['csrf'] ?? '') !== $_SESSION['csrf']) {
    http_response_code(403);
    exit;
}
if (str_starts_with($path, '/login/')) {
    $_SESSION = ['user_id' => (int) basename($path)];
    header('Location: /');
    exit;
}
if ($path === '/live-token') {
    require 'guide/token.php';
    exit;
}
if ($path === '/private') {
    header('Location: login.php?next=/private');
    exit;
}
if ($path === '/like') {
    register_shutdown_function(function () {
        $context = stream_context_create(['http' => ['header' => 'X-API-Key: ' . getenv('GOPUSH_API_KEY')]]);
        copy(getenv('GOPUSH_URL') . '/v1/keys/app', __DIR__ . '/at-commit.json', $context);
    });
}
if ($path === '/rotate') {
    echo $_SESSION['refresh_token'] = ($_SESSION['refresh_token'] ?? 0) + 1;
    exit;
}
if ($path === '/new-id') session_regenerate_id(delete_old_session: true);
if ($path === '/job') {
    [$userId, $comment] = [42, (object) ['id' => 5, 'text' => 'Hello']];
    require 'guide/notify.php';
    live_push('page:#42', 'half');
}
if ($path !== '/') exit('ok');

$text = $_POST['text'] ?? '';
if (strlen($text) >= 3) {
    file_put_contents('comments.txt', "$text\n", FILE_APPEND);
    $_SESSION['flash'] = 'Saved';
    header('Location: /');
    exit;
}

$_SESSION['views'] = ($_SESSION['views'] ?? 0) + 1;
$flash = $_SESSION['flash'] ?? '';
unset($_SESSION['flash']);
$comments = file('comments.txt', FILE_IGNORE_NEW_LINES);
ob_start();
readfile('bell.html');
?>
<p>View <?= $_SESSION['views'] ?></p>
<ul><?php foreach ($comments as $comment) echo '<li>', htmlspecialchars($comment), '</li>' ?></ul>
<?php if ($comments || isset($_GET['form'])): ?>
  <form method="post" action="/">
    <input type="hidden" name="csrf" value="<?= $_SESSION['csrf'] ?>">
    <?php if ($text): ?><p>Too short</p><?php endif ?>
    <input name="text" value="<?= htmlspecialchars($text) ?>"> <button>Send</button>
  </form>
<?php endif;
$content = ob_get_clean();
require 'layout.php';
