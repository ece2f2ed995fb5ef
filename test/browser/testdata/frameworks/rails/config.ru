require "rails"
require "action_controller/railtie"
require "active_job/railtie"

class App < Rails::Application
  config.root = __dir__
  config.load_defaults Rails::VERSION::STRING.to_f
  config.eager_load = false
  config.secret_key_base = "only for tests"
  config.logger = Logger.new($stdout)
  config.session_store :cookie_store, key: "session", expire_after: 3600
end
App.initialize!

class ApplicationJob < ActiveJob::Base; end

# These two stand for the sign-in that Rails 8 generates.
class Current < ActiveSupport::CurrentAttributes
  attribute :user
end

class ApplicationController < ActionController::Base
  private def authenticated? = Current.user = session[:user] && Struct.new(:id).new(session[:user])
end

require_relative "guide"

class CommentsController < ApplicationController
  skip_after_action :signal_change, only: :heartbeat
  before_action(only: :secret) { redirect_to "/login" }

  def login
    reset_session
    session[:user] = params[:id].to_i
    redirect_to "/"
  end

  def index
    session[:views] = session[:views].to_i + 1
  end

  def create
    return render :index, status: 422 if params[:text].size < 3
    File.write("comments.txt", "#{params[:text]}\n", mode: "a")
    redirect_to "/", notice: "Saved"
  end

  def heartbeat = render(plain: "ok")
  def like = render(plain: "ok")
  def secret = render(plain: "ok")

  def rotate = render(plain: session[:refresh_token] = session[:refresh_token].to_i + 1)

  def job
    NotifyJob.new.perform(42, Struct.new(:id, :text).new(5, "Hello"))
    Live.push("page:#42", "half")
    render plain: "ok"
  end
end

class ApiController < ActionController::API
  def create = head(:created)
end

App.routes.draw do
  get "login/:id" => "comments#login"
  root "comments#index"
  post "/" => "comments#create"
  post "heartbeat" => "comments#heartbeat"
  post "like" => "comments#like"
  post "private" => "comments#secret"
  post "api" => "api#create"
  get "rotate" => "comments#rotate"
  get "new-id" => "comments#like"
  get "job" => "comments#job"
  get "live-token" => "tokens#show"
end

run App
