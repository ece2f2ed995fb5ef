<?php
if (str_starts_with($_SERVER['REQUEST_URI'], '/static/')) return false;

// Debian packages the framework without the skeleton of an app, so this file stands for it.
require 'GuzzleHttp/autoload.php';
require 'Illuminate/autoload.php';
spl_autoload_register(function (string $class): void {
    if (str_starts_with($class, 'App\\')) require 'app/' . substr($class, 4) . '.php';
});

// PHP's built-in server lacks this function of PHP-FPM. The substitute sends only the headers.
function fastcgi_finish_request(): void
{
    flush();
}

class AppServiceProvider extends Illuminate\Support\ServiceProvider
{
    public function register(): void
    {
        require 'guide/register.php';
    }

    public function boot(): void
    {
        require 'guide/signal.php';
        Auth::viaRequest('session-id', function () {
            return session()->has('user') ? new Illuminate\Auth\GenericUser(['id' => session('user')]) : null;
        });
        Route::middleware('web')->group(base_path('routes.php'));
    }
}

class Kernel extends Illuminate\Foundation\Http\Kernel
{
    protected $middlewareGroups = [
        'web' => [
            Illuminate\Cookie\Middleware\EncryptCookies::class,
            Illuminate\Session\Middleware\StartSession::class,
            Illuminate\View\Middleware\ShareErrorsFromSession::class,
            Illuminate\Foundation\Http\Middleware\VerifyCsrfToken::class,
        ],
    ];
}

@mkdir('bootstrap/cache', recursive: true);
$app = new Illuminate\Foundation\Application(__DIR__);
$app->singleton(Illuminate\Contracts\Debug\ExceptionHandler::class, Illuminate\Foundation\Exceptions\Handler::class);
$kernel = $app->make(Kernel::class);
$request = Illuminate\Http\Request::capture();
$kernel->terminate($request, $kernel->handle($request)->send());
